import { EngramError } from '@engram/kernel';
import { roleNames, type Role } from '@engram/contract/roles';
import type { SpacePattern } from './space-pattern.js';

/** What the cluster knows of a key. The secret itself is known to its owner only. */
export interface ApiKey {
  readonly id: string;
  /** What people call it. */
  readonly name: string;
  readonly roles: readonly Role[];
  /** The spaces that its roles concern. */
  readonly spaces: readonly SpacePattern[];
  readonly createdAtMs: number;
  /** Undefined for a key that does not expire. */
  readonly expiresAtMs?: number | undefined;
  /** The newest secret first. While a key is rotated, the one before is valid as well. */
  readonly secrets: readonly SecretHash[];
}

export interface SecretHash {
  readonly sha256: Buffer;
  /** Until when it is valid, if another one has replaced it. */
  readonly untilMs?: number | undefined;
}

/** A key as it is stored: short, because every node has a copy of all keys. */
interface StoredKey {
  readonly n: string;
  readonly r: readonly string[];
  readonly s?: readonly string[];
  /** Seconds since 1970. */
  readonly c: number;
  readonly e?: number;
  readonly h: readonly (readonly [sha256: string, until?: number])[];
}

export function storedKey({ name, roles, spaces, createdAtMs, expiresAtMs, secrets }: ApiKey): StoredKey {
  return {
    n: name,
    r: roles,
    ...(spaces.length > 0 && { s: spaces }),
    c: Math.floor(createdAtMs / 1_000),
    ...(expiresAtMs !== undefined && { e: Math.floor(expiresAtMs / 1_000) }),
    h: secrets.map(({ sha256, untilMs }) => [
      sha256.toString('base64url'),
      ...(untilMs === undefined ? [] : [Math.floor(untilMs / 1_000)]),
    ]) as unknown as StoredKey['h'],
  };
}

/**
 * Reads a stored key. A role of a newer version is left out, so the key allows less here than it does there.
 *
 * @throws EngramError `store_damaged`
 */
export function apiKeyOf(id: string, stored: unknown): ApiKey {
  const { n, r, s = [], c, e, h } = (stored ?? {}) as Partial<StoredKey>;
  if (typeof n !== 'string' || !Array.isArray(r) || !Array.isArray(s) || typeof c !== 'number' || !Array.isArray(h))
    throw new EngramError('store_damaged', `The stored key ${id} cannot be read.`, {
      hint: 'Revoke it with `engram keys revoke`, and create another one.',
    });
  return {
    id,
    name: n,
    roles: roleNames.filter((role) => r.includes(role)),
    spaces: s,
    createdAtMs: c * 1_000,
    expiresAtMs: e === undefined ? undefined : e * 1_000,
    secrets: (h as StoredKey['h']).map(([sha256, until]) => ({
      sha256: Buffer.from(sha256, 'base64url'),
      untilMs: until === undefined ? undefined : until * 1_000,
    })),
  };
}
