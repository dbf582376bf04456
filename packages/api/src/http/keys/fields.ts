import type { Static } from 'typebox';
import type { ApiKey } from '../../access/api-key.js';
import type { IssuedKey } from '../../access/key-admin.js';
import type * as schemas from '@engram/contract/schemas/keys';

export function issuedFields({ key, secret }: IssuedKey, nowMs: number): Static<typeof schemas.NewKey> {
  return { ...fieldsOf(key, nowMs), key: secret.text };
}

export function fieldsOf(key: ApiKey, nowMs: number): Static<typeof schemas.KeySummary> {
  const { id, name, roles, spaces, createdAtMs, expiresAtMs, secrets } = key;
  const untilMs = secrets.find((secret) => secret.untilMs !== undefined && secret.untilMs > nowMs)?.untilMs;
  return {
    id,
    name,
    roles: [...roles],
    spaces: [...spaces],
    created_at: new Date(createdAtMs).toISOString(),
    ...(expiresAtMs !== undefined && { expires_at: new Date(expiresAtMs).toISOString() }),
    state: expiresAtMs !== undefined && expiresAtMs <= nowMs ? 'expired' : 'valid',
    ...(untilMs !== undefined && { rotating_until: new Date(untilMs).toISOString() }),
  };
}
