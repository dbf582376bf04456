/** The JSON schemas of the route that purges forgotten text. */
import { Type } from 'typebox';

export const PurgeRequest = Type.Object(
  {
    id: Type.Optional(
      Type.String({
        pattern: '^[0-9a-f]{24}$',
        description: 'Of an earlier response, from any node, to go on with that purge. Without it, a new one begins.',
      }),
    ),
    wait_ms: Type.Optional(
      Type.Integer({ minimum: 0, maximum: 20_000, description: 'How long to wait for its end. Default 5000.' }),
    ),
  },
  { $id: 'PurgeRequest', additionalProperties: false, description: 'Which purge to wait for.' },
);

export const Purge = Type.Object(
  {
    id: Type.String(),
    state: Type.Enum(['done', 'running', 'incomplete'], {
      type: 'string',
      description:
        '`done`: every node has applied every forget that was acknowledged before the purge began, and has purged its disk after that. `running`: ask again with the id. `incomplete`: a node is missing or blocked.',
    }),
    nodes: Type.Array(
      Type.Object({
        node: Type.String(),
        state: Type.Enum(['purged', 'working', 'waiting', 'blocked', 'missing'], { type: 'string' }),
        reason: Type.Optional(Type.String({ description: 'What blocks the node.' })),
      }),
    ),
  },
  { $id: 'Purge', description: 'The progress of a purge.' },
);

export const purgeSchemas = [PurgeRequest, Purge] as const;
