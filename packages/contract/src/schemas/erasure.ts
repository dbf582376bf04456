import { Type } from 'typebox';
import { After, Before, Durability, Id } from './memories.js';
import { Cue } from './recall.js';
import { closed, ref } from './shared.js';

export const ForgetMatching = Type.Object(
  {
    tag: Type.Optional(
      Type.String({ minLength: 1, description: 'Only memories that carry this tag.', examples: ['user-42'] }),
    ),
    after: Type.Optional(After),
    before: Type.Optional(Before),
    metadata: Cue.properties.metadata,
    match: Cue.properties.match,
    confirm: Type.Optional(
      Type.Boolean({ default: false, description: 'Forgets the memories. Without it, they are only counted.' }),
    ),
    cursor: Type.Optional({ ...Id, description: '`next` of the step before.' }),
  },
  { $id: 'ForgetMatching', description: 'At least one filter, and all that are given apply together.', ...closed },
);

export const ForgottenStep = Type.Object(
  {
    matched: Type.Integer({
      description: 'Memories that matched in this step, and the exchanges of chats that stored them.',
    }),
    forgotten: Type.Integer({ description: 'The same with `confirm`, otherwise 0.' }),
    next: Type.Optional(Type.String({ description: 'The `cursor` of the next step. Absent after the last one.' })),
    missing_nodes: Type.Array(Type.String(), {
      description:
        'Nodes that had not handed over their writes to the space when the step began. A memory that only such a node has was not seen, and arrives later. A run is complete if none of its steps names a node.',
    }),
    durability: Type.Optional(ref(Durability)),
  },
  { $id: 'ForgottenStep', description: 'What one step has found.' },
);

export const DeleteSpaceQuery = Type.Object(
  {
    dry_run: Type.Optional(Type.Boolean({ default: false, description: 'Only says what would be deleted.' })),
    generation: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 2 ** 32 - 1,
        description:
          'That of a dry run. With it, a request that is repeated or arrives late spares a new space of the same name.',
      }),
    ),
  },
  closed,
);

export const DeletedSpace = Type.Object(
  {
    space: Type.String(),
    deleted: Type.Boolean({ description: 'False after a dry run.' }),
    memories: Type.Integer({ description: 'What the space had. 0 if it had been deleted already.' }),
    generation: Type.Integer({ description: 'How often a space of this name had been deleted before.' }),
    durability: Type.Optional(ref(Durability)),
  },
  { $id: 'DeletedSpace', description: 'What was deleted, or would be.' },
);

export const erasureSchemas = [ForgetMatching, ForgottenStep, DeletedSpace] as const;
