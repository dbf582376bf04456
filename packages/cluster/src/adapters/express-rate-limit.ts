/**
 * A store for express-rate-limit.
 *
 * ```ts
 * app.use(rateLimit({ limit: 20, windowMs: 60_000, store: rateLimitStore(node, 'api') }));
 * ```
 *
 * @packageDocumentation
 */
import { checkOptions } from '@engram/kernel';
import type { ClusterNodeHandle } from '../node/cluster-node.js';
import type { NamedStore } from '../node/store/named-store.js';
import type { StoreEntry } from '../node/store/store.js';
import type { Cluster } from '../open/cluster.js';
import {
  callOptionsOf,
  checkName,
  checkNode,
  deleteAll,
  hostOf,
  storeKeyOf,
  type AdapterOptions,
} from './adapter-store.js';

export type { AdapterOptions };

/** The requests of a client in its present window, and the end of that window by this machine's clock. */
export interface RateLimitHits {
  totalHits: number;
  resetTime: Date | undefined;
}

/** What express-rate-limit calls. */
export interface RateLimitStore {
  readonly prefix: string;
  /** Takes the length of a window from the limiter. */
  init(options: { readonly windowMs: number }): void;
  /** Returns undefined if the client has no window. */
  get(key: string): Promise<RateLimitHits | undefined>;
  /** Counts a request, once. */
  increment(key: string): Promise<RateLimitHits>;
  /** Takes a request back. */
  decrement(key: string): Promise<void>;
  /** Ends the window of a client. */
  resetKey(key: string): Promise<void>;
  /** Ends the windows of all clients. It is not atomic. */
  resetAll(): Promise<void>;
}

/**
 * Makes the store of one limiter. A client's window begins with its first request.
 *
 * @param name Limiters of one name share their counts, on all nodes.
 */
export function rateLimitStore(
  node: Cluster | ClusterNodeHandle,
  name: string,
  options: AdapterOptions = {},
): RateLimitStore {
  checkNode('rateLimitStore', node);
  checkName(name);
  checkOptions('rateLimitStore', options, { timeoutMs: true });
  const prefix = `express-rate-limit:${name}`;
  const store = node.store(prefix) as NamedStore<number>;
  const call = callOptionsOf(options);
  let [ttlMs, hasLimiter] = [60_000, false];
  // A `keyGenerator` may return a number, or nothing for a missing header. The limiter's own store counts those too.
  const keyOf = (key: unknown): string => storeKeyOf(String(key));
  const add = (key: string, by: number) => store.incrementEntry(keyOf(key), by, { ...call, ttlMs });
  const hitsOf = (entry: StoreEntry<number>, least: number): RateLimitHits => ({
    totalHits: Math.max(least, entry.value),
    resetTime: new Date(hostOf(node).now() + (entry.ttlMs ?? ttlMs)),
  });
  return {
    prefix,
    init({ windowMs }) {
      if (hasLimiter && windowMs !== ttlMs)
        console.warn(
          `Two limiters share the rateLimitStore ${name}, so windowMs ${ttlMs} is ignored. Give each a store with its own name.`,
        );
      [ttlMs, hasLimiter] = [windowMs, true];
    },
    async get(key) {
      const entry = await store.getEntry(keyOf(key), call);
      return entry && hitsOf(entry, 0);
    },
    increment: async (key) => hitsOf(await add(key, 1), 1),
    // A compare-and-set would never get through on a busy key. So a count that was reset meanwhile is put right afterwards.
    async decrement(key) {
      if ((await add(key, -1)).value < 0) await add(key, 1);
    },
    async resetKey(key) {
      await store.delete(keyOf(key), call);
    },
    resetAll: () => deleteAll(store, call),
  };
}
