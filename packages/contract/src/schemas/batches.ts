import { Type } from 'typebox';
import { Durability, Id } from './memories.js';
import { ErrorDetail, oneOf, ref, SessionToken, Space, Time } from './shared.js';

const batchFields = {
  outcome: oneOf(['stored', 'already_stored', 'refused'], 'The outcome of the item.'),
  id: Type.Optional(Id),
  memory_space: Type.Optional(Space),
  stored_at: Type.Optional(Time('When the node accepted it.')),
  durability: Type.Optional(ref(Durability)),
  error: Type.Optional(ErrorDetail),
};

export const BatchResult = Type.Object(
  { index: Type.Integer({ minimum: 0, description: 'Index in the array, from 0.' }), ...batchFields },
  {
    $id: 'BatchResult',
    description: 'The result of one batch item: `error` if it was refused, the other fields if it is stored.',
  },
);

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
  { $id: 'LineResult', description: 'The result of one line of an NDJSON batch.' },
);

export const batchSchemas = [BatchResult, LineResult] as const;
