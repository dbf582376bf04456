import type { Match } from '@engram/memory';
import { memoryLimits, metadataFilterLimits } from '@engram/memory/internal/core';
import { Type } from 'typebox';
import {
  After,
  Before,
  byMatch,
  byMetadata,
  Embedding,
  FilterQuery,
  IncludeQuery,
  Memory,
  memoryProperties,
  Tags,
} from './memories.js';
import { closed, limitOf, oneOf, ref, spacePattern, SpaceQuery, Unit } from './shared.js';
import { patternProperties } from './spaces.js';

const Superseded = Type.Boolean({ description: 'Also find memories that another one supersedes.', default: false });

export const Cue = Type.Object(
  {
    text: Type.Optional(
      Type.String({
        description:
          'A question, a sentence or keywords. At most 64 KiB. Text of nothing but words like "the" and "who" counts as absent beside the other parts of a cue.',
      }),
    ),
    embedding: Type.Optional(Embedding('A vector of the dimension of the spaces asked; exact cosine.')),
    tags: Type.Optional(Tags('Only memories that carry every one of these.')),
    after: Type.Optional(After),
    before: Type.Optional(Before),
    metadata: Type.Optional(
      Type.Unsafe<Record<string, string | number | boolean>>({
        type: 'object',
        additionalProperties: true,
        maxProperties: metadataFilterLimits.keysMax,
        description: `${byMetadata} Values are texts, numbers or booleans.`,
        examples: [{ written_by: 'ada' }],
      }),
    ),
    match: Type.Optional(
      Type.Unsafe<Match>({
        type: 'object',
        additionalProperties: true,
        maxProperties: metadataFilterLimits.keysMax,
        description: byMatch,
        examples: [{ score: { gte: 3 }, plan: { in: ['pro', 'team'] } }],
      }),
    ),
    superseded: Type.Optional(Superseded),
  },
  {
    $id: 'Cue',
    description: 'What a recall starts from: at least one field, and all that are given apply together.',
    minProperties: 1,
    ...closed,
  },
);

const MinConfidence = Unit('Leave out memories whose confidence is below this.');
const TimeoutMs = Type.Integer({
  minimum: 1,
  maximum: 300_000,
  default: 5000,
  description: 'What is not reached in time is reported as missing.',
});

const Expand = Type.Optional(
  oneOf(['patterns'], 'Add the topics that several hits belong to, with some of their other memories.'),
);

export const RecallBody = Type.Object(
  {
    cue: ref(Cue),
    spaces: Type.Optional(
      Type.Unsafe<readonly string[] | '*'>({
        anyOf: [
          { type: 'array', items: { type: 'string', pattern: spacePattern }, minItems: 1, maxItems: 1000 },
          { const: '*' },
        ],
        description: 'an array of 1 to 1000 space ids, or "*" for all of them',
      }),
    ),
    limit: Type.Optional(limitOf(10)),
    min_confidence: Type.Optional(MinConfidence),
    timeout_ms: Type.Optional(TimeoutMs),
    consistency: Type.Optional(
      oneOf(['primary', 'any', 'linearizable'], 'Which replicas may respond. A single node has one replica.'),
    ),
    explain: Type.Optional(
      Type.Boolean({
        description: 'Show the parts of each score, the words that matched, and which nodes were asked.',
      }),
    ),
    expand: Expand,
  },
  { $id: 'RecallRequest', description: 'What to recall, from where and how much of it.', ...closed },
);

const Matched = Type.Object(
  {
    words: Type.Array(
      Type.Object({
        text: Type.String({ description: 'As it is written. In scripts without spaces, a run of characters.' }),
        start: Type.Integer({ description: 'Where it begins in `content`, in UTF-16 code units.' }),
      }),
      { description: 'The first 64, in reading order. They do not overlap.' },
    ),
    tags: Type.Array(Type.String(), { description: 'The tags that contain a matching word.' }),
  },
  {
    description:
      'What the memory has in common with the cue, including related words and other spellings. Only with `explain`.',
  },
);

export const RecallAnswer = Type.Object(
  {
    memories: Type.Array(
      Type.Object({
        ...memoryProperties,
        confidence: Unit('The confidence of this hit.'),
        stated_confidence: Unit('How sure the writer was.'),
        score: Unit('How well the memory answers the cue.'),
        context: Type.Optional(
          Type.Boolean({
            description:
              'True if it shares nothing with the cue, and was found only as a neighbour in time of a match. Otherwise absent.',
          }),
        ),
        matched: Type.Optional(Matched),
        parts: Type.Optional(
          Type.Record(Type.String(), Type.Number(), {
            description: 'What the score is the sum of; only with `explain`.',
          }),
        ),
      }),
      { description: 'By score, then confidence, descending.' },
    ),
    confidence: Unit('That of the best hit, lowered by the penalty.'),
    partial: Type.Boolean({ description: 'Whether a part could not be searched.' }),
    missing: Type.Array(
      Type.Object({
        partition: Type.Integer(),
        space: Type.Optional(Type.String()),
        node: Type.Optional(Type.String()),
        reason: Type.String(),
      }),
      { description: 'The parts that could not be searched.' },
    ),
    penalty: Unit('By how much the confidence was lowered for what is missing.'),
    coverage: Unit('The share of the memories that was searched, as far as this node knows how many there are.'),
    took_ms: Type.Number(),
    rerank_skipped: Type.Optional(
      Type.String({
        description: 'Why the reranker of the node was not used. The memories then have their first ranking.',
      }),
    ),
    asked: Type.Optional(
      Type.Array(
        Type.Object({
          node: Type.String({ description: 'A node id.' }),
          partitions: Type.Integer({ description: 'How many partitions it was asked for.' }),
          after_ms: Type.Number({
            description:
              'When it was asked, since the beginning. A later one is asked because another node is slow or has failed.',
          }),
          took_ms: Type.Optional(
            Type.Number({ description: 'Absent if it did not respond in time, or was not needed any more.' }),
          ),
        }),
        { description: 'With `explain`: the requests to the nodes.' },
      ),
    ),
    patterns: Type.Optional(
      Type.Array(
        Type.Object({
          memory_space: Type.String(),
          ...patternProperties,
          age_ms: Type.Integer({ description: 'How long ago the topic was computed. 0 if it is current.' }),
          memories: Type.Array(ref(Memory), {
            description: 'At most three of its memories that are no hits, those first that fit the cue best.',
          }),
        }),
        {
          description:
            'Topics that several hits belong to, at most two. Only with `expand`, and if they were found in time: the first such recall reads the whole space.',
        },
      ),
    ),
  },
  { $id: 'RecallAnswer', description: 'The hits, their confidence, and what could not be searched.' },
);

export const RecallQuery = Type.Object(
  {
    ...SpaceQuery,
    ...IncludeQuery,
    explain: Type.Optional(
      Type.Boolean({
        description: 'Show the parts of each score, the words that matched, and which nodes were asked.',
      }),
    ),
    expand: Expand,
    distributed: Type.Optional(
      Type.Boolean({ description: 'Has no effect: a recall always asks the nodes that have the spaces.' }),
    ),
  },
  closed,
);

export const RecallGetQuery = Type.Object(
  {
    ...RecallQuery.properties,
    q: Type.Optional(Type.String({ description: 'The text of the cue.' })),
    tag: Type.Optional(
      Type.Array(Type.String({ minLength: 1 }), {
        maxItems: memoryLimits.tagsMax,
        description: 'Only memories that carry every one; repeat the field for several.',
      }),
    ),
    ...FilterQuery,
    superseded: Type.Optional(Superseded),
    spaces: Type.Optional(
      Type.String({
        pattern: '^(\\*|[a-z0-9_-]{3,64}(,[a-z0-9_-]{3,64})*)$',
        description: 'Space ids joined by commas, or `*` for all of them.',
      }),
    ),
    limit: Type.Optional(limitOf(10)),
    min_confidence: Type.Optional(MinConfidence),
    timeout_ms: Type.Optional(TimeoutMs),
    consistency: Type.Optional(
      oneOf(['primary', 'any', 'linearizable'], 'Which replicas may respond. A single node has one replica.'),
    ),
  },
  closed,
);

export const recallSchemas = [Cue, RecallBody, RecallAnswer] as const;
