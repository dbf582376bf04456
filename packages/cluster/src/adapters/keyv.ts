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
import { OptionsError, type EngramError } from '@engram/kernel';
import { checkOptions, describeValue } from '@engram/kernel/internal/core';
import { printOrDrop } from '@engram/kernel/internal/node';
import { never } from '../core/store/rows.js';
import type { ClusterNodeHandle } from '../node/cluster-node.js';
import type { NamedStore } from '../node/store/named-store.js';
import type { AdapterCluster } from '../open/cluster.js';
import {
  callOptionsOf,
  checkNode,
  deleteAll,
  readOptionsOf,
  storeKeyOf,
  storeOf,
  type AdapterOptions,
} from './adapter-store.js';

export type { AdapterOptions };

/** Whether a Keyv is a cache, and how long its calls may take. */
export interface KeyvStoreOptions extends AdapterOptions {
  /**
   * Which entries give way when the store is full, and are deleted if their replacement is refused: all for true, and none for false.
   * @default those with a ttl
   */
  readonly evict?: boolean;
}

/** What Keyv calls. Errors are rejections, so it emits no events. */
export interface KeyvStore extends EventEmitter {
  readonly opts: object;
  /** Set by Keyv. */
  namespace?: string | undefined;
  /** Returns the value of a key, or undefined. */
  get<Value>(key: string): Promise<Value | undefined>;
  /** Reads the keys concurrently. */
  getMany<Value>(keys: string[]): Promise<(Value | undefined)[]>;
  /** Without a ttl, the key stays until it is deleted, unless `evict` is true. */
  set(key: string, value: unknown, ttlMs?: number): Promise<boolean>;
  /** Returns whether the key existed. */
  delete(key: string): Promise<boolean>;
  /** Deletes the keys of the namespace. It is not atomic. */
  clear(): Promise<void>;
  /** Yields the entries of the namespace, in no order. */
  iterator<Value>(): AsyncGenerator<[key: string, value: Awaited<Value>], void>;
}

/** Makes the store of one Keyv. Those with the same namespace share their keys, on all nodes. */
export function keyvStore(node: AdapterCluster | ClusterNodeHandle, options: KeyvStoreOptions = {}): KeyvStore {
  checkNode('keyvStore', node);
  checkOptions('keyvStore', options, { evict: true, timeoutMs: true });
  const { evict } = options;
  if (evict !== undefined && typeof evict !== 'boolean')
    throw new OptionsError('evict', `must be true or false, not ${describeValue(evict)}`);
  return new ClusterKeyvStore(node, evict, callOptionsOf(options));
}

const refusals = new Set(['capacity_exhausted', 'payload_too_large', 'invalid_options']);

/** It has the key if the store has only a hash of that. */
type Row = readonly [value: unknown, key?: string];

// Keyv 6 prefixes the keys itself while `has`, `setMany` or `deleteMany` is missing. Their contracts differ between 5 and 6.
class ClusterKeyvStore extends EventEmitter implements KeyvStore {
  /** Keyv 5 offers `iterator` only for the dialects in a list of its own. */
  readonly opts = { dialect: 'etcd', url: '' };
  #namespace: string | undefined;
  readonly #evicts: boolean | undefined;
  readonly #node: AdapterCluster | ClusterNodeHandle;
  readonly #options: AdapterOptions;

  constructor(node: AdapterCluster | ClusterNodeHandle, evicts: boolean | undefined, options: AdapterOptions) {
    super();
    this.#node = node;
    this.#evicts = evicts;
    this.#options = options;
  }

  get namespace(): string | undefined {
    return this.#namespace;
  }

  set namespace(namespace: string | undefined) {
    // Each Keyv listens for the errors of its store.
    if (this.#namespace !== undefined && namespace !== this.#namespace && this.listenerCount('error') > 1)
      printOrDrop(() =>
        console.warn(
          `Two Keyv instances share a keyvStore, so the namespace ${this.#namespace} is ignored. Make a store for each.`,
        ),
      );
    this.#namespace = namespace;
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.#store().get(storeKeyOf(key), readOptionsOf(this.#node, this.#options)))?.[0] as
      | Value
      | undefined;
  }

  getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    return Promise.all(keys.map((key) => this.get<Value>(key)));
  }

  async set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    const storeKey = storeKeyOf(key);
    if (ttlMs !== undefined && ttlMs < 0) return this.delete(key).then(() => true);
    const row: Row = storeKey === key ? [value] : [value, key];
    const options = { ...this.#options, ttlMs: ttlMs || undefined };
    const expires = (options.ttlMs ?? never) < never;
    try {
      return await this.#store()[(this.#evicts ?? expires) ? 'setEvictable' : 'set'](storeKey, row, options);
    } catch (error) {
      if (refusals.has((error as EngramError).code)) await this.#dropOutdated(storeKey);
      throw error;
    }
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

  /** A cache must not go on serving what a refused `set` has outdated. Any other value may be the only copy. */
  async #dropOutdated(storeKey: string): Promise<void> {
    if (this.#evicts === false) return;
    const store = this.#store();
    const entry = await store.getEntry(storeKey, this.#options);
    if (entry && (this.#evicts ?? entry.ttlMs !== undefined))
      await store.delete(storeKey, { ...this.#options, ifVersion: entry.version });
  }

  #store(): NamedStore<Row> {
    return storeOf<Row>(this.#node, `keyv:${this.namespace ?? ''}`);
  }
}
