import { ackLevels } from '@engram/memory';
import { memoryLimits, metadataFilterLimits } from '@engram/memory/internal/core';
import { Type } from 'typebox';
import { closed, limitOf, oneOf, partialField, ref, Space, SpaceQuery, Time, Unit } from './shared.js';

/** The largest 32-bit float. */
const float32Max = 3.4028234663852886e38;

export const Tags = (description: string) =>
  Type.Array(Type.String({ minLength: 1 }), { maxItems: memoryLimits.tagsMax, description });
export const Embedding = (description: string) =>
  Type.Array(Type.Number({ minimum: -float32Max, maximum: float32Max }), {
    minItems: 1,
    maxItems: memoryLimits.embeddingDimensionsMax,
    description: `${description} Kept as 32-bit floats, not all of them zero.`,
    examples: [[0.12, -0.5, 0.33]],
  });
const Metadata = Type.Unsafe<Record<string, unknown>>({
  type: 'object',
  additionalProperties: true,
  description: `Carried along untouched. Its words are not searched, but lists and recalls can filter by its values. \`written_by\` and \`source\` say who wrote the memory and where it is from. \`engram.supersedes\` is the id of an earlier memory, which recalls then leave out. \`engram.expires_at\` is an RFC 3339 time at which the memory is forgotten for good. At most ${memoryLimits.metadataBytesMax} bytes, nested at most ${memoryLimits.metadataDepthMax} deep.`,
});

const idPattern = '^[A-Za-z0-9_:-][A-Za-z0-9._:-]{0,127}$';

export const Id = Type.String({
  pattern: idPattern,
  description: '1 to 128 of `A-Z a-z 0-9 . _ : -`, not starting with a dot.',
  examples: ['01JBK3T6Z0V5W8Q2M4N6P8R0S2'],
});

export const Key = Type.String({
  minLength: 1,
  description:
    'Any text of up to 1024 bytes. In a space, a key has one memory: storing another forgets the earlier one. The memory has its version as its id, and the key as `engram.key` in its metadata.',
  examples: ['ada/city'],
});

export const IfVersionQuery = {
  if_version: Type.Optional(
    Type.String({
      description:
        'With `key`: the id of the memory that the key must have, or `none`. Otherwise the request fails with `version_conflict`. `engram.supersedes` with a version implies both the key and this condition.',
    }),
  ),
};

export const Durability = Type.Object(
  {
    requested: oneOf(ackLevels, 'The level that was asked for.'),
    reached: oneOf(
      [...ackLevels, 'provisional'],
      'The level reached at the time of the response. `provisional`: the primary was unreachable, so one node has the write and replicates it when the connection returns.',
    ),
    copies: Type.Integer({ minimum: 1, description: 'Nodes on which the write is durable.' }),
  },
  { $id: 'Durability', description: 'The durability of a write. It is never lowered silently.' },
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
    key: Type.Optional(Key),
  },
  {
    $id: 'MemoryDraft',
    description: 'A memory to store. Without an id or a key, the server generates a ULID.',
    ...closed,
  },
);

export const memoryProperties = {
  id: Id,
  memory_space: Space,
  content: Type.String(),
  tags: Type.Array(Type.String()),
  confidence: Unit('How sure the writer was.'),
  when: Time('When it happened.'),
  stored_at: Time('When the node accepted it.'),
  metadata: Type.Optional(Metadata),
  embedding: Type.Optional(Type.Array(Type.Number(), { description: 'Only with `include=embedding`.' })),
};

export const Memory = Type.Object(
  { ...memoryProperties, ...partialField },
  {
    $id: 'Memory',
    description: 'A stored memory. It is immutable.',
  },
);

export const ListedMemory = Type.Object(
  {
    ...memoryProperties,
    superseded: Type.Optional(
      Type.Boolean({
        description:
          'True if another memory supersedes it, so that recalls leave it out. Its history says which one. Otherwise absent.',
      }),
    ),
    ...partialField,
  },
  { $id: 'ListedMemory', description: 'A memory in a list.' },
);

export const StoredMemory = Type.Object(
  { ...memoryProperties, durability: ref(Durability) },
  { $id: 'StoredMemory', description: 'The stored memory and its durability.' },
);

export const History = Type.Object(
  {
    memories: Type.Array(ref(Memory), { description: 'Each comes after the one that it supersedes.' }),
    missing: Type.Array(Type.String(), { description: 'Why there may be further versions, such as a forgotten one.' }),
    ...partialField,
  },
  {
    $id: 'History',
    description: 'The versions of a memory: those that it supersedes, itself, and those that supersede it.',
  },
);

export const After = Time('Only memories of this time or later.', '2024-05-01T00:00:00Z');
export const Before = Time('Only memories before this time, which is later than `after`.', '2024-06-01T00:00:00Z');

export const byMetadata = `Only memories whose metadata has these values at its top level, compared as texts. A key and its value have at most ${metadataFilterLimits.charactersMax} characters.`;

export const byMatch =
  'Only memories whose metadata meets these conditions at its top level. The operators are `eq`, `ne`, `in`, `nin`, and for numbers and times `gt`, `gte`, `lt`, `lte`. An array counts with each of its members, and a memory without the key meets `ne` and `nin`.';

/** The query fields that lists and recalls share. */
export const FilterQuery = {
  after: Type.Optional(After),
  before: Type.Optional(Before),
  metadata: Type.Optional(
    Type.Array(Type.String(), {
      maxItems: metadataFilterLimits.keysMax,
      description: `${byMetadata} Each is \`key=value\`; repeat the field for several.`,
      examples: [['written_by=ada']],
    }),
  ),
  match: Type.Optional(
    Type.Array(Type.String(), {
      maxItems: 4 * metadataFilterLimits.keysMax,
      description: `${byMatch} Each is like \`score>=3\`, \`plan!=free\` or \`plan in pro,team\`, or the JSON that a body has; repeat the field for several.`,
      examples: [['score>=3']],
    }),
  ),
};

export const IncludeQuery = {
  include: Type.Optional(oneOf(['embedding'], 'Adds the vectors, which are left out otherwise.')),
};
export const IdParams = Type.Object({ id: Id });

export const ListQuery = Type.Object(
  {
    ...SpaceQuery,
    ...IncludeQuery,
    tag: Type.Optional(Type.String({ description: 'Only memories that carry this tag.' })),
    ...FilterQuery,
    limit: Type.Optional(limitOf(100)),
    order: Type.Optional(
      oneOf(['id', 'oldest', 'newest'] as const, 'By id, which is the default, or by `when` from either end.'),
    ),
    cursor: Type.Optional(
      Type.String({
        pattern: `${idPattern.slice(0, -1)}(@-?[0-9]{1,16})?$`,
        description: 'Where the next page begins, from the `Link` header of the page before.',
      }),
    ),
  },
  closed,
);

export const DryRunQuery = {
  dry_run: Type.Optional(
    Type.Boolean({
      default: false,
      description: 'Only says what would be forgotten, with 200. It needs the right to read.',
    }),
  ),
};

export const ForgetPreview = Type.Object(
  {
    would_forget: Type.Array(Type.String(), {
      description: 'The id of the memory, and those of the exchanges of chats that stored it. Empty if all are gone.',
    }),
    ...partialField,
  },
  { $id: 'ForgetPreview', description: 'What a forget would remove. Nothing was changed.' },
);

export const memorySchemas = [
  Durability,
  MemoryDraft,
  Memory,
  ListedMemory,
  StoredMemory,
  History,
  ForgetPreview,
] as const;
