/**
 * The JSON schemas of the API. Requests are validated against them, answers are typed by them, and the OpenAPI
 * document is built from them. The parsers of the kernel check ids and times, because their messages are better than
 * those of a pattern.
 */
import { ackLevels, memoryLimits, metadataFilterLimits, partitionPolicies } from '@engram/memory';
import { partialHeader, sessionHeader } from '@engram/rpc';
import { Type, type Static, type TSchema } from 'typebox';

/** A reference to one of the `sharedSchemas`, with the type of that schema. */
export function ref<T extends TSchema>(schema: T) {
  const { $id, description } = schema as { $id?: string; description?: string };
  return Type.Unsafe<Static<T>>({ $ref: `${$id}#`, description });
}

export const closed = { additionalProperties: false } as const;
export const oneOf = <const T extends readonly string[]>(values: T, description: string) =>
  Type.Unsafe<T[number]>({ type: 'string', enum: [...values], description });

export const Time = (description: string, ...examples: string[]) =>
  Type.String({
    format: 'date-time',
    description: `${description} RFC 3339.`,
    ...(examples.length === 0 ? {} : { examples }),
  });
/** The largest 32-bit float. */
const float32Max = 3.4028234663852886e38;
const Unit = (description: string, options: object = {}) =>
  Type.Number({ minimum: 0, maximum: 1, description, ...options });
const Tags = (description: string) =>
  Type.Array(Type.String({ minLength: 1 }), { maxItems: memoryLimits.tagsMax, description });
const Embedding = (description: string) =>
  Type.Array(Type.Number({ minimum: -float32Max, maximum: float32Max }), {
    minItems: 1,
    maxItems: memoryLimits.embeddingDimensionsMax,
    description: `${description} Kept as 32-bit floats, not all of them zero.`,
    examples: [[0.12, -0.5, 0.33]],
  });
const Metadata = Type.Unsafe<Record<string, never>>({
  type: 'object',
  additionalProperties: true,
  description: `Carried along untouched. Its words are not searched, but lists and recalls can filter by its values. \`written_by\` and \`source\` say who wrote the memory and where it is from. \`engram.supersedes\` is the id of an earlier memory, which recalls then leave out. \`engram.expires_at\` is an RFC 3339 time at which the memory is forgotten for good. At most ${memoryLimits.metadataBytesMax} bytes, nested at most ${memoryLimits.metadataDepthMax} deep.`,
});
const spacePattern = '^[a-z0-9_-]{3,64}$';
const idPattern = '^[A-Za-z0-9_:-][A-Za-z0-9._:-]{0,127}$';
const Space = Type.String({ pattern: spacePattern, description: '3 to 64 of `a-z 0-9 _ -`.', examples: ['default'] });
const Id = Type.String({
  pattern: idPattern,
  description: '1 to 128 of `A-Z a-z 0-9 . _ : -`, not starting with a dot.',
  examples: ['01JBK3T6Z0V5W8Q2M4N6P8R0S2'],
});

export const Durability = Type.Object(
  {
    requested: oneOf(ackLevels, 'The level that was asked for.'),
    reached: oneOf(
      [...ackLevels, 'provisional'],
      'The level that was reached when this was answered. `provisional`: the primary could not be reached, one copy has the write, and it is replicated once the nodes reach each other again.',
    ),
    copies: Type.Integer({ minimum: 1, description: 'Nodes on which the write is durable.' }),
  },
  { $id: 'Durability', description: 'How safe a write is. There is no silent downgrade.' },
);

export const MemoryDraft = Type.Object(
  {
    content: Type.String({
      minLength: 1,
      description: 'What to remember. At most 1 MiB of UTF-8.',
      examples: ['Ada moved to Lisbon in May.'],
    }),
    memory_space: Type.Optional(Space),
    tags: Type.Optional(
      Tags(
        'Labels to filter by, each at most 256 bytes. A cue whose text names one prefers the memories that have it.',
      ),
    ),
    confidence: Type.Optional(Unit('How sure the writer is.', { default: 0.7 })),
    embedding: Type.Optional(
      Embedding('A vector of the content. The first one of a space fixes the dimension of that space.'),
    ),
    when: Type.Optional(Time('When it happened; when it is stored, if not given.')),
    metadata: Type.Optional(Metadata),
    id: Type.Optional(Id),
  },
  {
    $id: 'MemoryDraft',
    description: 'A memory as a client offers it. Without an id the server makes a ULID.',
    ...closed,
  },
);

const memoryFields = {
  id: Id,
  memory_space: Space,
  content: Type.String(),
  tags: Type.Array(Type.String()),
  confidence: Unit('How sure the writer was.'),
  when: Time('When it happened.'),
  stored_at: Time('When the node took it in.'),
  metadata: Type.Optional(Metadata),
  embedding: Type.Optional(Type.Array(Type.Number(), { description: 'Only with `include=embedding`.' })),
};

export const Memory = Type.Object(memoryFields, {
  $id: 'Memory',
  description: 'A memory as it is kept. It never changes once stored.',
});

export const ListedMemory = Type.Object(
  {
    ...memoryFields,
    superseded: Type.Optional(
      Type.Boolean({
        description:
          'True if another memory supersedes it, so that recalls leave it out. Its history says which one. Otherwise absent.',
      }),
    ),
  },
  { $id: 'ListedMemory', description: 'A memory in a list.' },
);

export const StoredMemory = Type.Object(
  { ...memoryFields, durability: ref(Durability) },
  { $id: 'StoredMemory', description: 'A memory as it was stored, and how safely.' },
);

export const History = Type.Object(
  {
    memories: Type.Array(ref(Memory), { description: 'Each comes after the one that it supersedes.' }),
    missing: Type.Array(Type.String(), { description: 'Why there may be further versions, such as a forgotten one.' }),
  },
  {
    $id: 'History',
    description: 'The versions of a memory: those that it supersedes, itself, and those that supersede it.',
  },
);

const ErrorDetail = Type.Object({
  code: Type.String({ description: 'Stable, in snake_case. Decide by this, not by the text.' }),
  message: Type.String({ description: 'What happened, where and why.' }),
  hint: Type.String({ description: 'What to do next.' }),
  retryable: Type.Boolean({ description: 'Whether the same request may succeed later, unchanged.' }),
  retry_after_ms: Type.Optional(Type.Integer({ description: 'When to try again.' })),
  node: Type.Optional(Type.String()),
  space: Type.Optional(Type.String()),
  epoch: Type.Optional(Type.Integer()),
  indeterminate: Type.Optional(Type.Boolean({ description: 'True when the write may still turn out to be durable.' })),
  request_id: Type.String({ description: 'Leads to this request in the log of the server.' }),
});

export const ErrorAnswer = Type.Object(
  { error: ErrorDetail },
  { $id: 'Error', description: 'The one shape of every error.' },
);

const batchFields = {
  outcome: oneOf(['stored', 'already_stored', 'refused'], 'What became of the item.'),
  id: Type.Optional(Id),
  memory_space: Type.Optional(Space),
  stored_at: Type.Optional(Time('When the node took it in.')),
  durability: Type.Optional(ref(Durability)),
  error: Type.Optional(ErrorDetail),
};

export const BatchResult = Type.Object(
  { index: Type.Integer({ minimum: 0, description: 'Place in the array, from 0.' }), ...batchFields },
  {
    $id: 'BatchResult',
    description: 'What became of one item of a batch: `error` when it was refused, the rest when it is stored.',
  },
);

const SessionToken = (description: string) =>
  Type.String({
    pattern: '^[A-Za-z0-9_-]+$',
    description: `A session token. Sent back in the header \`X-Engram-Session\` it makes sure that whichever node answers a read has what was written, or refuses. Text of \`A-Z a-z 0-9 _ -\`; what is in it is the affair of the nodes. ${description} Absent on a node that runs alone.`,
  });

export const LineResult = Type.Object(
  {
    line: Type.Integer({
      minimum: 1,
      description: 'Line of the stream, from 1; empty lines count but have no result.',
    }),
    ...batchFields,
    session: Type.Optional(
      SessionToken('Some lines have one, the last among them; it stands for all lines up to there.'),
    ),
  },
  { $id: 'LineResult', description: 'What became of one line of an NDJSON batch.' },
);

const After = Time('Only memories of this time or later.', '2024-05-01T00:00:00Z');
const Before = Time('Only memories before this time, which is later than `after`.', '2024-06-01T00:00:00Z');

const byMetadata = `Only memories whose metadata has these values at its top level, compared as texts. A key and its value have at most ${metadataFilterLimits.charactersMax} characters.`;
const Superseded = Type.Boolean({ description: 'Also find memories that another one supersedes.', default: false });

/** The query fields that lists and recalls share. */
const FilterQuery = {
  after: Type.Optional(After),
  before: Type.Optional(Before),
  metadata: Type.Optional(
    Type.Array(Type.String(), {
      maxItems: metadataFilterLimits.keysMax,
      description: `${byMetadata} Each is \`key=value\`; repeat the field for several.`,
      examples: [['written_by=ada']],
    }),
  ),
};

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
    superseded: Type.Optional(Superseded),
  },
  {
    $id: 'Cue',
    description: 'What a recall starts from: at least one field, and all that are given apply together.',
    minProperties: 1,
    ...closed,
  },
);

const limitOf = (byDefault: number) =>
  Type.Integer({ minimum: 1, maximum: 1000, default: byDefault, description: 'At most this many memories.' });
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
    consistency: Type.Optional(oneOf(['primary', 'any'], 'Which copies may answer. A single node has one copy.')),
    explain: Type.Optional(Type.Boolean({ description: 'Show the parts of each score, and which nodes were asked.' })),
    expand: Expand,
  },
  { $id: 'RecallRequest', description: 'What to recall, from where and how much of it.', ...closed },
);

/** What `Patterns` and the patterns of a recall have in common. */
const patternFields = {
  id: Type.String({ description: 'Follows from the two words that hold the pattern together.' }),
  label: Type.String({ description: 'Up to five words, as the memories spell them.', examples: ['dance studio'] }),
  sources: Type.Array(Type.String(), { description: 'Ids of the memories, by time.' }),
  strength: Unit('Grows with the number of days on which the topic came up.'),
  confidence: Unit('How sure the writers were, less for a topic with few memories.'),
};

export const RecallAnswer = Type.Object(
  {
    memories: Type.Array(
      Type.Object({
        ...memoryFields,
        confidence: Unit('How far to rely on this hit.'),
        stated_confidence: Unit('How sure the writer was.'),
        score: Unit('How well the memory answers the cue.'),
        parts: Type.Optional(
          Type.Record(Type.String(), Type.Number(), {
            description:
              'What the score is the sum of; only with `explain`. `associations` is deprecated and always 0.',
          }),
        ),
      }),
      { description: 'By score, then confidence, descending.' },
    ),
    confidence: Unit('That of the best hit, lowered by the penalty.'),
    partial: Type.Boolean({ description: 'Whether something could not be asked.' }),
    missing: Type.Array(
      Type.Object({
        partition: Type.Integer(),
        space: Type.Optional(Type.String()),
        node: Type.Optional(Type.String()),
        reason: Type.String(),
      }),
      { description: 'What could not be asked.' },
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
            Type.Number({ description: 'Absent if it did not answer in time, or was not needed any more.' }),
          ),
        }),
        { description: 'With `explain`: the requests to the nodes.' },
      ),
    ),
    patterns: Type.Optional(
      Type.Array(
        Type.Object({
          memory_space: Type.String(),
          ...patternFields,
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
  { $id: 'RecallAnswer', description: 'The memories found, how far to rely on them, and what could not be seen.' },
);

export const SpacePolicy = Type.Object(
  {
    ack: Type.Optional(
      oneOf(ackLevels, 'How many copies must be durable before a store is answered. A single node has `local` only.'),
    ),
    partition_policy: Type.Optional(
      oneOf(
        partitionPolicies,
        'What happens to writes while the primary cannot be reached and none can take over. `majority`: they are refused. `available`: any copy accepts them provisionally, unless they name an `ack`. Without it, the policy of the whole cluster applies (`replication/config`).',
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
  { $id: 'SpacePolicy', description: 'How a space is kept. What is not given is as the node has it.', ...closed },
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
export const SpaceAnswer = Type.Object(spaceFields, {
  $id: 'Space',
  description: 'A space: how much is in it, how it is kept, and where.',
});
export const SpaceSet = Type.Object(
  { ...spaceFields, durability: ref(Durability) },
  { $id: 'SpaceSet', description: 'A space whose policy was just set.' },
);

export const PatternsAnswer = Type.Object(
  {
    patterns: Type.Array(
      Type.Object({
        ...patternFields,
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
  },
  { $id: 'Patterns', description: 'The topics that keep coming up in a space, the largest first.' },
);

export const ConsolidationRun = Type.Object(
  {
    memory_space: Type.String(),
    patterns: Type.Integer({ description: 'Number of patterns that the space has now. At most 1000 are counted.' }),
    took_ms: Type.Number(),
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
    { description: 'What could not be asked; empty when the list is whole.' },
  ),
};

export const SpacesAnswer = Type.Object(
  { spaces: Type.Array(ref(SpaceAnswer)), ...missingSpaces },
  { $id: 'Spaces', description: 'The spaces of the cluster, by id, and whether these are all.' },
);

export const Coordinator = Type.Object(
  {
    name: Type.String({
      description: '`builtin`: nodes of the cluster vote. Otherwise the engine that keeps the map.',
    }),
    problem: Type.Optional(Type.String({ description: 'Why the node cannot rely on it now. Absent if it can.' })),
  },
  { description: 'Who keeps the map of the cluster. Absent on a node that runs alone.' },
);

export const clusterHealthFields = {
  cluster: Type.Optional(Type.String({ description: 'Name of the cluster; a node that runs alone has none.' })),
  cluster_id: Type.Optional(
    Type.String({ description: 'Identity of the cluster that this node belongs to; absent while it belongs to none.' }),
  ),
  state: Type.Optional(
    oneOf(
      ['forming', 'joined'],
      '`forming`: the node belongs to no cluster yet and takes no writes. A node that runs alone has no state.',
    ),
  ),
  waiting_for: Type.Optional(Type.String({ description: 'While forming: what it waits for.' })),
  status: oneOf(
    ['healthy', 'degraded', 'critical'],
    'At least 80 % of the nodes alive, at least 50 %, fewer. `critical` also without a majority, `degraded` also while forming and with fewer copies than there should be.',
  ),
  quorum: Type.Boolean({
    description: 'Whether the node that answers reaches a majority of the cluster. Without it there are no writes.',
  }),
  coordinator: Type.Optional(Coordinator),
  under_replicated: Type.Integer({ description: 'Partitions with fewer copies than the cluster wants.' }),
  total_nodes: Type.Integer({
    description:
      'Nodes of the roster and members, the node that answers included. One that was decommissioned counts nowhere.',
  }),
  alive_nodes: Type.Integer(),
  suspect_nodes: Type.Integer(),
  dead_nodes: Type.Integer({
    description: 'Dead and left, and nodes of the roster that were not seen since the node that answers started.',
  }),
};

export const ClusterSummary = Type.Object(clusterHealthFields, {
  $id: 'ClusterSummary',
  description: 'How many nodes there are, and how many can be worked with.',
});

export const Health = Type.Object(
  {
    status: oneOf(
      ['healthy', 'degraded', 'no_quorum', 'failed'],
      '`failed` acknowledges no writes until a restart; `no_quorum` none until it reaches a majority of its cluster again; `degraded` lacks something that `reasons` names: disk space, a cluster to belong to, copies.',
    ),
    node: Type.String(),
    version: Type.String(),
    uptime_ms: Type.Integer(),
    reasons: Type.Array(Type.String(), { description: 'Why the node is not healthy.' }),
    warnings: Type.Array(Type.String(), {
      description:
        'What an operator should look at although the node works: settings that open it to strangers, certificates that expire or were not taken, and models that are not ready.',
    }),
    cluster: Type.Optional(ref(ClusterSummary)),
  },
  { $id: 'Health', description: 'How the node is, and why.' },
);

export const Readiness = Type.Object(
  { ready: Type.Boolean(), reasons: Type.Array(Type.String()) },
  { $id: 'Readiness', description: 'Whether requests should be sent here, and why not.' },
);

export const SystemStatus = Type.Object(
  {
    node: Type.String(),
    version: Type.String(),
    status: oneOf(['healthy', 'degraded', 'no_quorum', 'failed'], 'As in the health report.'),
    reasons: Type.Array(Type.String()),
    warnings: Type.Array(Type.String(), { description: 'As in the health report.' }),
    durability: Type.Object(
      {
        ack: oneOf(ackLevels, 'What a write waits for whose request and space name no level.'),
        copies: Type.Integer({
          description: 'Copies of the partition that has the fewest; 0 while the node has no cluster to write to.',
        }),
        copies_wanted: Type.Integer({
          description: 'The primary and as many replicas as the replication factor says.',
        }),
      },
      { description: 'How safe writes are here.' },
    ),
    started_at: Time('When this process began to serve.'),
    uptime_ms: Type.Integer(),
    memories: Type.Integer(),
    spaces: Type.Integer(),
    data_bytes: Type.Integer({ description: 'Log and store on disk.' }),
    data_directory: Type.String(),
    log: Type.Object({
      state: oneOf(['accepting', 'full', 'failed', 'closed'], 'Whether the write-ahead log takes writes.'),
      reason: Type.Optional(Type.String()),
      first_lsn: Type.Integer(),
      next_lsn: Type.Integer(),
      durable_lsn: Type.Integer(),
      applied_lsn: Type.Integer({ description: 'Visible to reads up to here.' }),
      checkpointed_lsn: Type.Integer({ description: 'Durable in the store up to here.' }),
      segments: Type.Integer(),
      bytes: Type.Integer(),
      queued_bytes: Type.Integer(),
    }),
    peers: Type.Object(
      { alive: Type.Integer(), suspect: Type.Integer(), dead: Type.Integer(), left: Type.Integer() },
      { description: 'Other nodes, by state. A single node has none.' },
    ),
    models: Type.Array(
      Type.Object({
        role: oneOf(['embedder', 'reranker'], 'The key of `memory` that names it.'),
        name: Type.String(),
        state: oneOf(['loading', 'ready', 'failed'], 'One that failed is tried again every minute.'),
        memories_without_vector: Type.Optional(
          Type.Integer({
            description: 'For the embedder: the memories of this node that are found by their words only.',
          }),
        ),
      }),
      { description: 'The local models of this node.' },
    ),
  },
  { $id: 'SystemStatus', description: 'The node at a glance.' },
);

export const sharedSchemas = [
  Durability,
  MemoryDraft,
  Memory,
  ListedMemory,
  StoredMemory,
  History,
  ErrorAnswer,
  BatchResult,
  LineResult,
  Cue,
  RecallBody,
  RecallAnswer,
  SpacePolicy,
  SpaceAnswer,
  SpaceSet,
  SpacesAnswer,
  PatternsAnswer,
  ConsolidationRun,
  ClusterSummary,
  Health,
  Readiness,
  SystemStatus,
] as const;

/** Headers and query fields that several routes use. */
export const SpaceHeader = {
  'x-memory-space': Type.Optional(
    Type.String({ pattern: spacePattern, description: 'Space of the request; goes before the query and the body.' }),
  ),
};
/** Headers of requests about a space. */
export const RoutingHeaders = {
  'x-engram-no-forward': Type.Optional(
    Type.String({
      description:
        'With `1`, a request that belongs to another node is answered 421 with where it belongs, instead of being passed on.',
    }),
  ),
};
/** Headers of requests that read or write memories of a cluster. */
export const SessionHeader = {
  [sessionHeader]: Type.Optional(
    Type.String({
      pattern: '^[A-Za-z0-9_-]+( *, *[A-Za-z0-9_-]+)*$',
      description:
        'The session token that an answer to a write came with, or several joined by commas: a read is answered by a copy that has what they stand for, or refused with `copy_behind`; with a write, the token of its answer stands for all of them.',
    }),
  ),
};
/** The header of an answer that may lack the latest writes, where the body has no field for it. */
export const tellsPartial = {
  headers: {
    [partialHeader]: {
      type: 'string',
      description:
        'Why the answer may lack the latest writes: a copy gave it in the place of its primary. What was forgotten a moment ago may still be there. Absent when nothing is missing.',
    },
  },
};
/** The header with the session token of an acknowledged write, for the documentation of the answer. */
export const tellsSession = {
  headers: {
    'X-Engram-Session': SessionToken(
      'It stands for this write, and for those of the token that the request came with.',
    ),
  },
};
/** Headers of requests that read a space. */
export const ReadHeaders = {
  ...SessionHeader,
  ...SpaceHeader,
  ...RoutingHeaders,
  'x-engram-consistency': Type.Optional(
    Type.String({ description: '`primary` (the default) or `any`: which copies may answer.' }),
  ),
};
export const IdempotencyHeader = {
  'idempotency-key': Type.Optional(
    Type.String({
      pattern: '^[ -~]{1,255}$',
      description: '1 to 255 printable ASCII characters. The same request with the same key within 24 h stores once.',
    }),
  ),
};
export const SpaceQuery = {
  space: Type.Optional(
    Type.String({ pattern: spacePattern, description: 'Space of the request; `default` when no place names one.' }),
  ),
};
export const AckQuery = {
  ack: Type.Optional(
    oneOf(ackLevels, 'How many copies must be durable before the answer. A single node has `local` only.'),
  ),
};
export const IncludeQuery = {
  include: Type.Optional(oneOf(['embedding'], 'Adds the vectors, which are left out otherwise.')),
};
export const IdParams = Type.Object({ id: Id });
export const SpaceParams = Type.Object({ space: Space });
export const NodeParams = Type.Object({
  id: Type.String({ pattern: '^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$', description: 'A node id.' }),
});

export const ListQuery = Type.Object(
  {
    ...SpaceQuery,
    ...IncludeQuery,
    tag: Type.Optional(Type.String({ description: 'Only memories that carry this tag.' })),
    ...FilterQuery,
    limit: Type.Optional(limitOf(100)),
    cursor: Type.Optional(
      Type.String({
        pattern: idPattern,
        description: 'Where the next page begins, from the `Link` header of the page before.',
      }),
    ),
  },
  closed,
);

export const PatternsQuery = Type.Object({ ...SpaceQuery, limit: Type.Optional(limitOf(20)) }, closed);

export const RecallQuery = Type.Object(
  {
    ...SpaceQuery,
    ...IncludeQuery,
    explain: Type.Optional(Type.Boolean({ description: 'Show the parts of each score, and which nodes were asked.' })),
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
    consistency: Type.Optional(oneOf(['primary', 'any'], 'Which copies may answer. A single node has one copy.')),
  },
  closed,
);
