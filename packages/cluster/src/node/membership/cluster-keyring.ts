import { OptionsError } from '@engram/kernel';
import { recogniseCopies } from '@engram/kernel/internal/realms';

const keyBytes = 32;
/** What SWIM holds at once. It installs the new keys before it removes the previous ones. */
const keysMax = 16;

/**
 * The keys of a cluster, replaceable while its nodes run. To rotate from `old` to `next`, finish each step on all nodes before
 * the following one: `replace(old, next)`, `replace(next, old)`, `replace(next)`.
 */
export class ClusterKeyring {
  static {
    recogniseCopies(this, 'ClusterKeyring');
  }

  #keys: readonly string[];
  readonly #users = new Set<() => void>();

  /**
   * @param keys 32 bytes in base64 each. The first one encrypts, and all are accepted.
   * @throws OptionsError
   */
  constructor(...keys: readonly [string, ...string[]]) {
    this.#keys = checked(keys);
  }

  /** Uses exactly these keys from now on. @throws OptionsError, and the previous keys stay in use */
  replace(...keys: readonly [string, ...string[]]): void {
    if (new Set([...this.#keys, ...checked(keys)]).size > keysMax)
      throw new OptionsError('keys', `must be at most ${keysMax}, together with those in use`);
    this.#keys = keys;
    for (const changed of this.#users) changed();
  }

  /** @internal */
  secrets(): readonly [Buffer, ...Buffer[]] {
    return this.#keys.map((key) => Buffer.from(key, 'base64')) as [Buffer, ...Buffer[]];
  }

  /** Returns a function that removes the listener. @internal */
  onReplaced(listener: () => void): () => void {
    this.#users.add(listener);
    return () => void this.#users.delete(listener);
  }
}

function checked(keys: readonly string[]): readonly string[] {
  checkKeys(keys);
  if (keys.length === 0) throw new OptionsError('keys', 'must have at least one key');
  return keys;
}

/** @throws OptionsError, which never quotes the value, because that may be a key */
export function checkKeys(keys: readonly string[]): void {
  const problem = !Array.isArray(keys)
    ? 'must be an array of keys'
    : keys.some((key) => typeof key !== 'string' || Buffer.from(key, 'base64').length !== keyBytes)
      ? `must be ${keyBytes} random bytes in base64 each, such as the output of: openssl rand -base64 ${keyBytes}`
      : undefined;
  if (problem !== undefined) throw new OptionsError('keys', problem);
}
