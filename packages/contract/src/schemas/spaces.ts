import { ackLevels, partitionPolicies } from '@engram/memory';
import { Type } from 'typebox';
import { samplesMax } from '@engram/agents/pattern-samples';
import { Durability } from './memories.js';
import { closed, limitOf, oneOf, partialField, ref, Space, SpaceQuery, Time, Unit } from './shared.js';

/** What `Patterns` and the patterns of a recall have in common. */
export const patternProperties = {
  id: Type.String({ description: 'Follows from the two words that hold the pattern together.' }),
  label: Type.String({
    description: 'A phrase as the memories have it, or else two words in their usual order.',
    examples: ['dance studio'],
  }),
  sources: Type.Array(Type.String(), { description: 'Ids of the memories, by time.' }),
  strength: Unit('Grows with the number of days on which the topic came up.'),
  confidence: Unit(
    'How sure the writers were, less for a topic with few memories, and for one on which the sides of a network partition disagree.',
  ),
};

export const SpacePolicy = Type.Object(
  {
    ack: Type.Optional(
      oneOf(
        ackLevels,
        'How many replicas must be durable before a store is acknowledged. A single node has `local` only.',
      ),
    ),
    partition_policy: Type.Optional(
      oneOf(
        partitionPolicies,
        'What happens to writes while the primary cannot be reached and none can take over. `majority`: they are refused. `available`: any node accepts them provisionally, unless they name an `ack`. Without it, the policy of the whole cluster applies (`replication/config`).',
      ),
    ),
    ttl: Type.Optional(
      Type.String({
        description:
          'How long memories live after they were stored, such as `90d`. They are then forgotten for good, within a minute. Those with the tag `pinned` stay. Without it, memories never expire.',
        examples: ['90d'],
      }),
    ),
  },
  { $id: 'SpacePolicy', description: "The policy of a space. Omitted fields take the node's defaults.", ...closed },
);

const spaceFields = {
  space: Space,
  memories: Type.Integer(),
  forgotten: Type.Integer({ description: 'Tombstones of forgotten memories.' }),
  bytes: Type.Integer(),
  dimension: Type.Optional(Type.Integer({ description: 'Of its embeddings, once one is stored.' })),
  policy: ref(SpacePolicy),
  primary: Type.String({ description: 'The node that takes its writes.' }),
  replicas: Type.Array(Type.String()),
};
export const SpaceAnswer = Type.Object(
  { ...spaceFields, ...partialField },
  {
    $id: 'Space',
    description: 'The size, policy and primary of a space.',
  },
);
export const SpaceSet = Type.Object(
  { ...spaceFields, durability: ref(Durability) },
  { $id: 'SpaceSet', description: 'A space whose policy was just set.' },
);

export const PatternsAnswer = Type.Object(
  {
    patterns: Type.Array(
      Type.Object({
        ...patternProperties,
        sample: Type.Optional(
          Type.Object(
            { id: Type.String(), text: Type.String() },
            {
              description: `A sentence of one of its memories. Only the first ${samplesMax} patterns have one, and none of a partial answer.`,
            },
          ),
        ),
        first: Time('When the topic came up first.'),
        last: Time('When the topic came up last.'),
        reason: Type.Object(
          {
            words: Type.Array(Type.String()),
            together: Type.Integer({ description: 'Number of memories that contain both words.' }),
            each: Type.Array(Type.Integer(), { description: 'Number of memories that contain each of them.' }),
            days: Type.Integer({ description: 'Number of days on which both came up.' }),
          },
          { description: 'Why these memories belong together.' },
        ),
      }),
    ),
    age_ms: Type.Integer({ description: 'How long ago the patterns were computed. 0 if they are current.' }),
    ...partialField,
  },
  { $id: 'Patterns', description: 'The topics that keep coming up in a space, the largest first.' },
);

export const ConsolidationRun = Type.Object(
  {
    memory_space: Type.String(),
    patterns: Type.Integer({ description: 'Number of patterns that the space has now. At most 1000 are counted.' }),
    took_ms: Type.Number(),
    ...partialField,
  },
  { $id: 'ConsolidationRun', description: 'What a run has found.' },
);

/** The fields that every list of spaces has. */
export const missingSpaces = {
  partial: Type.Boolean({
    description: 'Whether spaces may be missing from the list, because nodes that know of them could not be asked.',
  }),
  missing: Type.Array(
    Type.Object({
      partitions: Type.Array(Type.Integer(), { description: 'Those whose spaces could not be asked for.' }),
      node: Type.Optional(Type.String({ description: 'Their primary.' })),
      reason: Type.String(),
    }),
    { description: 'The parts that could not be read. Empty if the list is complete.' },
  ),
};

export const SpacesQuery = Type.Object({
  limit: Type.Optional(
    Type.Integer({ minimum: 1, maximum: 10_000, description: 'At most this many spaces. Without it, all.' }),
  ),
  after: Type.Optional(
    Type.String({
      maxLength: 64,
      description: 'Only names that sort behind this one, such as the `next` of the page before.',
    }),
  ),
});

export const SpacesAnswer = Type.Object(
  {
    spaces: Type.Array(ref(SpaceAnswer)),
    ...missingSpaces,
    next: Type.Optional(Type.String({ description: 'The `after` of the next page. Absent on the last one.' })),
  },
  { $id: 'Spaces', description: 'The spaces of the cluster, by id, and whether these are all.' },
);

export const PatternsQuery = Type.Object({ ...SpaceQuery, limit: Type.Optional(limitOf(20)) }, closed);

export const spaceSchemas = [
  SpacePolicy,
  SpaceAnswer,
  SpaceSet,
  SpacesAnswer,
  PatternsAnswer,
  ConsolidationRun,
] as const;
