/**
 * The JSON schemas that several resources use. Schemas validate requests, type the answers, and make up the OpenAPI
 * document. The parsers of the kernel check ids and times, because their messages are better than those of a pattern.
 */
import { ackLevels } from '@engram/memory';
import { partialHeader, sessionHeader } from '@engram/rpc/internal/headers';
import { Type, type Static, type TSchema } from 'typebox';

/** A reference to one of `allSchemas`, with the type of that schema. */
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

export const Unit = (description: string, options: object = {}) =>
  Type.Number({ minimum: 0, maximum: 1, description, ...options });

export const spacePattern = '^[a-z0-9_-]{3,64}$';

export const Space = Type.String({
  pattern: spacePattern,
  description: '3 to 64 of `a-z 0-9 _ -`.',
  examples: ['default'],
});

export const ErrorDetail = Type.Object({
  code: Type.String({ description: 'Stable, in snake_case. Branch on this, not on the message.' }),
  message: Type.String({ description: 'What happened, where and why.' }),
  hint: Type.String({ description: 'What to do next.' }),
  retryable: Type.Boolean({ description: 'Whether the same request may succeed later, unchanged.' }),
  retry_after_ms: Type.Optional(Type.Integer({ description: 'When to try again.' })),
  node: Type.Optional(Type.String()),
  space: Type.Optional(Type.String()),
  epoch: Type.Optional(Type.Integer()),
  indeterminate: Type.Optional(Type.Boolean({ description: 'True when the write may still turn out to be durable.' })),
  forgotten: Type.Optional(
    Type.Boolean({ description: 'True when a read finds no memory because it was forgotten or has expired.' }),
  ),
  request_id: Type.String({ description: 'Identifies this request in the server log.' }),
});

export const ErrorAnswer = Type.Object(
  { error: ErrorDetail },
  { $id: 'Error', description: 'The body of every error response.' },
);

export const SessionToken = (description: string) =>
  Type.String({
    pattern: '^[A-Za-z0-9_-]+$',
    description: `A session token. A read that sends it in the header \`X-Engram-Session\` sees the write on any node, or is refused. An opaque string of \`A-Z a-z 0-9 _ -\`. ${description} Absent on a node that runs alone.`,
  });

export const limitOf = (byDefault: number) =>
  Type.Integer({ minimum: 1, maximum: 1000, default: byDefault, description: 'At most this many memories.' });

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
        'Session tokens from responses to writes, joined by commas. A read is served by a replica that has those writes, or refused with `copy_behind`. The response to a write has a token that covers them all.',
    }),
  ),
};
/** The field of a result that may lack the latest writes. */
export const partialField = {
  partial: Type.Optional(
    Type.Boolean({
      description:
        'True if it comes from a replica that may lack recent writes, or show what was replaced or forgotten. Otherwise absent.',
    }),
  ),
};
/** The header that goes with that field. */
export const tellsPartial = {
  headers: {
    [partialHeader]: {
      type: 'string',
      description: 'Why the response is `partial`. Absent otherwise.',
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
/** The headers of a response to a store request. */
export const tellsSessionAndPrimary = {
  headers: {
    ...tellsSession.headers,
    'X-Engram-Primary': {
      type: 'string',
      description:
        '`FINGERPRINT HOST:PORT SPACE...` for each other node that is the primary of a space of the request, joined by commas. Requests that go there are not forwarded. Before you send a key to that address, check that its `GET /` returns the fingerprint. Reads of one space have this header too.',
    },
  },
};
/** Headers of requests that read a space. */
export const ConsistencyHeader = {
  'x-engram-consistency': Type.Optional(
    Type.String({ description: '`primary` (the default), `any` or `linearizable`: which replicas may answer.' }),
  ),
};
export const ReadHeaders = { ...SessionHeader, ...SpaceHeader, ...RoutingHeaders, ...ConsistencyHeader };
export const IdempotencyHeader = {
  'idempotency-key': Type.Optional(
    Type.String({
      pattern: '^[ -~]{1,255}$',
      description: '1 to 255 printable ASCII characters. The same request with the same key within 24 h stores once.',
    }),
  ),
  'x-engram-retry-age': Type.Optional(
    Type.String({
      description:
        'Marks a retry: the milliseconds since the first attempt whose outcome is unknown. If the space was deleted since, the retry fails with `id_forgotten`.',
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
    oneOf(ackLevels, 'How many replicas must be durable before the response. A single node has `local` only.'),
  ),
};

export const SpaceParams = Type.Object({ space: Space });
export const NodeParams = Type.Object({
  id: Type.String({ pattern: '^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$', description: 'A node id.' }),
});
