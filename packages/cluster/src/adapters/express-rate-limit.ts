/**
 * A store for express-rate-limit.
 *
 * ```ts
 * app.use(rateLimit({ limit: 20, windowMs: 60_000, store: rateLimitStore(node, 'api') }));
 * ```
 *
 * @packageDocumentation
 */
import { OptionsError } from '@engram/kernel';
import { checkOptions, describeValue } from '@engram/kernel/internal/core';
import { printOrDrop } from '@engram/kernel/internal/node';
import { never } from '../core/store/rows.js';
import { unknownLimit } from '../core/store/tallies.js';
import type { ClusterNodeHandle } from '../node/cluster-node.js';
import type { StoreEntry } from '../node/store/store.js';
import type { AdapterCluster } from '../open/cluster.js';
import {
  callOptionsOf,
  checkName,
  checkNode,
  deleteAll,
  hostOf,
  isCluster,
  storeKeyOf,
  storeOf,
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

/** Where the hits of a limiter are counted. */
export interface RateLimitStoreOptions extends AdapterOptions {
  /**
   * Whether an admitted request waits until its hit is on disk. If not, a crash of a node forgets about two seconds of hits,
   * and of earlier ones less than 1 % of the limit.
   * @default false with `openCluster` and a fixed `limit` of 20 or more; otherwise true
   */
  readonly durable?: boolean;
}

/** A smaller limit guards something like a login, where each attempt counts. */
const volatileLimitMin = 20;

/** A window that is longer than the limiter's by less than this is not worth a write. */
const windowSlackMs = 1_000;

/** What express-rate-limit passes to `init`. */
interface Limiter {
  readonly windowMs: number;
  readonly limit?: unknown;
  readonly skipFailedRequests?: boolean;
  readonly skipSuccessfulRequests?: boolean;
}

/**
 * Makes the store of one limiter. A client's window begins with its first request.
 *
 * @param name Limiters of one name share their counts, on all nodes.
 */
export function rateLimitStore(
  node: AdapterCluster | ClusterNodeHandle,
  name: string,
  options: RateLimitStoreOptions = {},
): RateLimitStore {
  checkNode('rateLimitStore', node);
  checkName(name);
  checkOptions('rateLimitStore', options, { durable: true, timeoutMs: true });
  const { durable } = options;
  if (durable !== undefined && typeof durable !== 'boolean')
    throw new OptionsError('durable', `must be true or false, not ${describeValue(durable)}`);
  if (durable === false && !isCluster(node)) throw new OptionsError('durable', 'can be false only with openCluster');
  const prefix = `express-rate-limit:${name}`;
  const store = storeOf<number>(node, prefix);
  const call = callOptionsOf(options);
  const host = hostOf(node);
  let [window, hasLimiter] = [{ ...call, ttlMs: 60_000 }, false];
  // A `keyGenerator` may return a number, or nothing for a missing header. The limiter's own store counts those too.
  const keyOf = (key: unknown): string => storeKeyOf(String(key));
  const add = (key: string, by: number) => store.incrementEntry(keyOf(key), by, window);
  let counting: ReturnType<typeof countingOf>;
  const tally = (key: string, by: number) =>
    counting && (counting.verb === 'tally' || by >= 0)
      ? store.tally(counting.verb, keyOf(key), by, counting.limit, window)
      : undefined;
  /** Counts in RAM where that is allowed and possible, and otherwise in the row. */
  const count = (key: string, by: number, inRow: () => Promise<StoreEntry<number> | undefined>) =>
    tally(key, by)?.then((entry) => (entry === 'unmet' ? inRow() : entry)) ?? inRow();
  const hitsOf = (entry: StoreEntry<number>, least: number): RateLimitHits => ({
    totalHits: Math.max(least, entry.value),
    resetTime: new Date(host.now() + (entry.ttlMs ?? window.ttlMs)),
  });
  /**
   * Shortens a window that began under a longer `windowMs`, and keeps its count. A compare-and-set would never get through on a
   * busy key, so the hits that are in flight meanwhile may go uncounted.
   */
  const shorten = async (key: string, entry: StoreEntry<number>): Promise<StoreEntry<number>> => {
    await store.set(keyOf(key), entry.value, window);
    return { ...entry, ttlMs: window.ttlMs };
  };
  return {
    prefix,
    init(limiter) {
      const { windowMs } = limiter;
      counting = isCluster(node) ? countingOf(limiter, durable) : undefined;
      if (hasLimiter && windowMs !== window.ttlMs)
        printOrDrop(() =>
          console.warn(
            `Two limiters share the rateLimitStore ${name}, so windowMs ${window.ttlMs} is ignored. Give each a store with its own name.`,
          ),
        );
      [window, hasLimiter] = [{ ...call, ttlMs: windowMs }, true];
    },
    async get(key) {
      const entry = await count(key, 0, () => store.getEntry(keyOf(key), call));
      return entry && hitsOf(entry, 0);
    },
    async increment(key) {
      const entry = (await count(key, 1, () => add(key, 1)))!;
      const isTooLong = hasLimiter && (entry.ttlMs ?? never) > window.ttlMs + windowSlackMs;
      return hitsOf(isTooLong ? await shorten(key, entry) : entry, 1);
    },
    // A compare-and-set would never get through on a busy key. So a count that was reset meanwhile is put right afterwards.
    async decrement(key) {
      const entry = await count(key, -1, () => add(key, -1));
      if (entry && entry.value < 0) await add(key, 1);
    },
    async resetKey(key) {
      await store.delete(keyOf(key), call);
    },
    resetAll: () => deleteAll(store, call),
  };
}

/** Which hits the primary counts in RAM: all, the refused ones, or none. */
function countingOf(
  { limit, skipFailedRequests, skipSuccessfulRequests }: Limiter,
  durable: boolean | undefined,
): { readonly verb: 'tally' | 'tally-refused'; readonly limit: number } | undefined {
  const isFixed = typeof limit === 'number' && limit >= 1 && limit <= Number.MAX_SAFE_INTEGER;
  // A refused hit that is taken back must have been saved, so such a limiter does not pass its limit on.
  const dropsRefused = isFixed && !skipFailedRequests && !skipSuccessfulRequests;
  if (!(durable ?? (!isFixed || limit < volatileLimitMin)))
    return { verb: 'tally', limit: dropsRefused ? limit : unknownLimit };
  return dropsRefused ? { verb: 'tally-refused', limit } : undefined;
}
