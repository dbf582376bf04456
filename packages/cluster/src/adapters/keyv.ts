/**
 * A store for Keyv 5 and 6, and so for cache-manager and NestJS.
 *
 * ```ts
 * const cache = new Keyv({ store: keyvStore(node) });
 * ```
 *
 * @packageDocumentation
 */
import { EventEmitter } from 'node:events';
import { checkOptions } from '@engram/kernel';
import type { ClusterNodeHandle } from '../node/cluster-node.js';
import type { Store } from '../node/store/store.js';
import { callOptionsOf, checkNode, deleteAll, storeKeyOf, type AdapterOptions } from './adapter-store.js';

export type { AdapterOptions };

/** What Keyv calls. Errors are rejections, so it emits no events. */
export interface KeyvStore extends EventEmitter {
  readonly opts: object;
  /** Set by Keyv. */
  namespace?: string | undefined;
  /** Returns the value of a key, or undefined. */
  get<Value>(key: string): Promise<Value | undefined>;
  /** Reads the keys concurrently. */
  getMany<Value>(keys: string[]): Promise<(Value | undefined)[]>;
  /** Without a ttl, the key stays until it is deleted. */
  set(key: string, value: unknown, ttlMs?: number): Promise<boolean>;
  /** Returns whether the key existed. */
  delete(key: string): Promise<boolean>;
  /** Deletes the keys of the namespace. It is not atomic. */
  clear(): Promise<void>;
  /** Yields the entries of the namespace, in no order. */
  iterator<Value>(): AsyncGenerator<[key: string, value: Awaited<Value>], void>;
}

/** Makes the store of one Keyv. Those with the same namespace share their keys, on all nodes. */
export function keyvStore(node: ClusterNodeHandle, options: AdapterOptions = {}): KeyvStore {
  checkNode('keyvStore', node);
  checkOptions('keyvStore', options, { timeoutMs: true });
  return new ClusterKeyvStore(node, callOptionsOf(options));
}

/** It has the key if the store has only a hash of that. */
type Row = readonly [value: unknown, key?: string];

// Keyv 6 prefixes the keys itself while `has`, `setMany` or `deleteMany` is missing. Their contracts differ between 5 and 6.
class ClusterKeyvStore extends EventEmitter implements KeyvStore {
  /** Keyv 5 offers `iterator` only for the dialects in a list of its own. */
  readonly opts = { dialect: 'etcd', url: '' };
  namespace: string | undefined;
  readonly #node: ClusterNodeHandle;
  readonly #options: AdapterOptions;

  constructor(node: ClusterNodeHandle, options: AdapterOptions) {
    super();
    this.#node = node;
    this.#options = options;
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.#store().get(storeKeyOf(key), this.#options))?.[0] as Value | undefined;
  }

  getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    return Promise.all(keys.map((key) => this.get<Value>(key)));
  }

  async set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    const storeKey = storeKeyOf(key);
    if (ttlMs !== undefined && ttlMs < 0) return this.delete(key).then(() => true);
    const row: Row = storeKey === key ? [value] : [value, key];
    return this.#store().set(storeKey, row, { ...this.#options, ttlMs: ttlMs || undefined });
  }

  async delete(key: string): Promise<boolean> {
    return this.#store().delete(storeKeyOf(key), this.#options);
  }

  async clear(): Promise<void> {
    await deleteAll(this.#store(), this.#options);
  }

  async *iterator<Value>(): AsyncGenerator<[key: string, value: Awaited<Value>], void> {
    for await (const [storeKey, [value, key = storeKey]] of this.#store().scan('', this.#options))
      yield [key, value as Awaited<Value>];
  }

  #store(): Store<Row> {
    return this.#node.store(`keyv:${this.namespace ?? ''}`);
  }
}
