import { Type, type Static } from 'typebox';
import { permissions, roleNames, roles } from '../roles.js';

const Role = Type.Unsafe<(typeof roleNames)[number]>(
  Type.Union(
    roleNames.map((role) => Type.Literal(role)),
    {
      description: roleNames
        .map((role) => `\`${role}\`: may ${roles[role].map((permission) => permissions[permission]).join('; ')}.`)
        .join(' '),
    },
  ),
);
const Roles = Type.Array(Role, { minItems: 1, maxItems: roleNames.length });
const Spaces = Type.Array(Type.String({ minLength: 1, maxLength: 65 }), {
  maxItems: 32,
  description:
    'The spaces that the roles reader, writer and admin concern: ids, beginnings such as `team-*`, or `*` for every space.',
});
const Time = Type.String({ format: 'date-time' });

export const KeyRequest = Type.Object(
  {
    name: Type.String({
      minLength: 1,
      maxLength: 64,
      pattern: '^[^\\p{C}]+$',
      description: 'A display name, without control characters. Shown in lists and errors.',
    }),
    roles: Roles,
    spaces: Type.Optional(Spaces),
    expires_in: Type.Optional(
      Type.String({ minLength: 2, maxLength: 20, description: 'Such as `30d`. Without it, the key does not expire.' }),
    ),
  },
  { $id: 'KeyRequest', additionalProperties: false },
);

const fields = {
  id: Type.String({ description: 'The public part of the key.' }),
  name: Type.String(),
  roles: Type.Array(Type.String()),
  spaces: Type.Array(Type.String()),
  created_at: Time,
  expires_at: Type.Optional(Time),
  state: Type.Union([Type.Literal('valid'), Type.Literal('expired')]),
  rotating_until: Type.Optional(
    Type.String({ format: 'date-time', description: 'Until when the secret before the last rotation is valid too.' }),
  ),
};

export const KeySummary = Type.Object(fields, { $id: 'KeySummary', description: 'A key, without its secret.' });

export const NewKey = Type.Object(
  { ...fields, key: Type.String({ description: 'The whole key. It is shown here only, and stored nowhere.' }) },
  { $id: 'NewKey', description: 'A key with a new secret.' },
);

export const KeyList = Type.Object(
  { keys: Type.Array(Type.Unsafe<Static<typeof KeySummary>>(Type.Ref('KeySummary'))) },
  { $id: 'KeyList', description: 'All keys, by name.' },
);

export const RotateRequest = Type.Object(
  {
    overlap: Type.Optional(
      Type.String({
        maxLength: 20,
        description: 'How long the old secret stays valid, such as `24h`. @default 24h; `0s` ends it at once.',
      }),
    ),
  },
  { $id: 'RotateRequest', additionalProperties: false },
);

export const Audit = Type.Object(
  {
    node: Type.String(),
    total: Type.Integer({ description: 'The number of entries in the audit log.' }),
    problem: Type.Optional(Type.String({ description: 'What is wrong with the audit log. Absent if it is intact.' })),
    entries: Type.Array(
      Type.Object({
        seq: Type.Integer(),
        at: Time,
        key: Type.String({ description: 'Id of the key, or `-`.' }),
        name: Type.Optional(Type.String({ description: 'Name of the key.' })),
        what: Type.String({ description: 'The operation, as this document names it.' }),
        path: Type.Optional(Type.String()),
        space: Type.Optional(Type.String()),
        result: Type.String({ description: '`begun`, `done`, or what went wrong.' }),
        request: Type.Optional(Type.String({ description: 'The id of the request in the log of the node.' })),
        left_out: Type.Optional(Type.Integer({ description: 'Refusals before this one that were not recorded.' })),
        chain: Type.String({ description: 'SHA-256 of this entry and of the one before.' }),
      }),
    ),
  },
  { $id: 'Audit', description: 'The audit log of a node.' },
);

export const keySchemas = [KeyRequest, KeySummary, NewKey, KeyList, RotateRequest, Audit];
