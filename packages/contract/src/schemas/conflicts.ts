import { conflictStrategies } from '@engram/memory';
import { Type } from 'typebox';
import { Memory } from './memories.js';
import { closed, oneOf, ref, Time } from './shared.js';

export const Conflict = Type.Object(
  {
    memory_space: Type.String(),
    id: Type.String(),
    kept: Type.Optional(ref(Memory)),
    others: Type.Array(ref(Memory), {
      description: 'The other memories stored under the id. No other route returns them.',
    }),
    decision: Type.Optional(
      Type.Object(
        {
          strategy: oneOf([...conflictStrategies, 'undo'], '`undo`: the conflict is open again.'),
          preferred: Type.Optional(Type.String({ description: 'Id of the preferred memory.' })),
          made: Type.Array(Type.String(), { description: 'Ids of the memories that were added.' }),
          decided_at: Time,
        },
        { description: 'The last decision about it.' },
      ),
    ),
  },
  { $id: 'Conflict', description: 'The memories that were stored under one id.' },
);

export const ConflictResolution = Type.Object(
  {
    strategy: oneOf(
      [...conflictStrategies, 'undo'],
      '`higher_confidence` and `last_write` prefer one memory, `manual` the one that `choice` names. `merge` adds a memory with the text of all of them, `keep_both` one for each. `undo` takes the last decision back.',
    ),
    memory_space: Type.Optional(
      Type.String({ description: 'Only conflicts of this space. With an `id`, by default `default`.' }),
    ),
    id: Type.Optional(Type.String({ description: 'Only this conflict. Required for `manual` and `undo`.' })),
    choice: Type.Optional(
      Type.Integer({
        minimum: 0,
        description: 'For `manual`: 0 is the memory that keeps the id, 1 the first of the others.',
      }),
    ),
  },
  { $id: 'ConflictResolution', description: 'How to resolve conflicts.', ...closed },
);

export const ConflictsResolved = Type.Object(
  {
    resolved: Type.Integer({ description: 'Conflicts that were decided by this request.' }),
    remaining: Type.Integer({ description: 'Conflicts that are still open, in the space that the request named.' }),
    conflicts: Type.Array(ref(Conflict)),
  },
  { $id: 'ConflictsResolved', description: 'The result of resolving conflicts.' },
);

export const Conflicts = Type.Object(
  {
    total: Type.Integer({ description: 'Number of conflicts. At most 1000 are counted.' }),
    conflicts: Type.Array(ref(Conflict)),
    missing_nodes: Type.Array(Type.String(), {
      description: 'Nodes that did not answer. Conflicts that only they know are missing.',
    }),
  },
  {
    $id: 'Conflicts',
    description:
      'Ids that several memories were stored under, on sides that did not see each other. What a majority acknowledged keeps the id.',
  },
);

export const conflictSchemas = [Conflict, ConflictResolution, ConflictsResolved, Conflicts] as const;
