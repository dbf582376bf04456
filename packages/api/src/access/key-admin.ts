/** Creates, rotates and revokes keys. */
import { EngramError, parseDuration } from '@engram/kernel';
import type { ApiKey } from './api-key.js';
import type { KeyStore } from './key-store.js';
import { concernsSpaces, type Role } from '@engram/contract/roles';
import { hashOfSecret, newKeyId, newSecretKey, type SecretKey } from './secret-key.js';
import { parseSpacePattern } from './space-pattern.js';

export interface NewKeyRequest {
  readonly name: string;
  readonly roles: readonly Role[];
  readonly spaces?: readonly string[] | undefined;
  /** Such as `30d`. Undefined for a key that does not expire. */
  readonly expiresIn?: string | undefined;
}

/** The secret that a rotation replaces stays valid for so long, unless the request says otherwise. */
const overlapDefault = '24h';

/** A key, and the secret that nobody can see again. */
export interface IssuedKey {
  readonly key: ApiKey;
  readonly secret: SecretKey;
}

export class KeyAdmin {
  readonly #store: KeyStore;
  readonly #wallClockMs: () => number;

  constructor(store: KeyStore, wallClockMs: () => number) {
    this.#store = store;
    this.#wallClockMs = wallClockMs;
  }

  /** All keys by name. @throws EngramError `not_ready` */
  list(): readonly ApiKey[] {
    const keys = this.#store.keys();
    if (keys === undefined)
      throw new EngramError('not_ready', 'This node does not know yet which keys its cluster has.');
    return [...keys.values()].sort((a, b) => (a.name < b.name || (a.name === b.name && a.id < b.id) ? -1 : 1));
  }

  /** @throws EngramError `invalid_argument`, `capacity_exhausted`, `payload_too_large`, `unavailable` */
  async create({ name, roles, spaces = [], expiresIn }: NewKeyRequest): Promise<IssuedKey> {
    const patterns = [...new Set(spaces.map(parseSpacePattern))];
    const ofSpaces = roles.filter(concernsSpaces);
    if (ofSpaces.length > 0 && patterns.length === 0)
      throw new EngramError('invalid_argument', `A key with the role ${ofSpaces[0]} needs the spaces that it is for.`, {
        hint: 'Name them, such as team-a or team-*, or * for every space.',
        details: { field: 'spaces' },
      });
    if (ofSpaces.length === 0 && patterns.length > 0)
      throw new EngramError('invalid_argument', `The role ${roles.join(', ')} does not apply to spaces.`, {
        hint: 'Leave the spaces out, or add the role reader, writer or admin.',
        details: { field: 'spaces' },
      });
    const nowMs = this.#wallClockMs();
    const secret = newSecretKey(newKeyId());
    const key: ApiKey = {
      id: secret.id,
      name,
      roles: [...new Set(roles)],
      spaces: patterns,
      createdAtMs: nowMs,
      expiresAtMs: expiresIn === undefined ? undefined : nowMs + positive(parseDuration(expiresIn)),
      secrets: [{ sha256: hashOfSecret(secret.secret) }],
    };
    await this.#store.change(key.id, () => key);
    return { key, secret };
  }

  /** Gives a key a new secret. The old one stays valid for a while. @throws EngramError `key_not_found`, `unavailable` */
  async rotate(id: string, overlap: string = overlapDefault): Promise<IssuedKey> {
    const untilMs = this.#wallClockMs() + parseDuration(overlap);
    const secret = newSecretKey(id);
    let rotated: ApiKey | undefined;
    await this.#store.change(id, (present) => {
      if (present === undefined) throw keyNotFound(id);
      const [latest] = present.secrets;
      const before = latest === undefined || parseDuration(overlap) === 0 ? [] : [{ sha256: latest.sha256, untilMs }];
      return (rotated = { ...present, secrets: [{ sha256: hashOfSecret(secret.secret) }, ...before] });
    });
    return { key: rotated!, secret };
  }

  /** Ends a key at once, on every node that reaches a majority. @throws EngramError `key_not_found`, `unavailable` */
  async revoke(id: string): Promise<ApiKey> {
    let revoked: ApiKey | undefined;
    await this.#store.change(id, (present) => {
      revoked = present ?? revoked;
      return undefined;
    });
    if (revoked === undefined) throw keyNotFound(id);
    return revoked;
  }
}

function keyNotFound(id: string): EngramError {
  return new EngramError('key_not_found', `There is no key ${id}.`, { details: { id } });
}

function positive(ms: number): number {
  if (ms > 0) return ms;
  throw new EngramError('invalid_argument', 'The key would expire immediately.', {
    hint: 'Write how long it should be valid, such as 30d.',
    details: { field: 'expires_in' },
  });
}
