import type { Listenable } from '@engram/kernel/node';
import type { MapStatus } from './map-status.js';
import type { LiveMapEvents, SharedMapOptions } from './shared-map.js';

/** Where a map without a merge listens, and with whom it is kept equal. */
export type LastWriteMapOptions = Omit<SharedMapOptions, 'saveDeltas' | 'collectDeletes'>;

/** The last argument of `set` in a map without a merge. */
export interface SetOptions {
  /** The key expires this many milliseconds from now. Each `set` replaces the deadline, and one without `ttlMs` removes it. */
  readonly ttlMs?: number | undefined;
  /** Ties the key to this process: the value goes when the process closes the map, dies or cannot be reached. @default false */
  readonly tied?: boolean | undefined;
}

/** What a {@link LastWriteMap} reports. */
export interface LastWriteMapEvents<Value> extends Pick<LiveMapEvents, 'equal' | 'peer-reported' | 'not-saved'> {
  /**
   * A key has another value, through a write of any process, an expiry or the end of its owner. `value` is undefined if the key
   * is gone, and `previous` if it is new. The event comes in a microtask, after `set` or `delete` has returned.
   * The content with which the map has opened causes no event.
   */
  readonly change: { readonly key: string; readonly value: Value | undefined; readonly previous: Value | undefined };
}

/**
 * A map that is kept equal in several processes, in which the later `set` or `delete` wins. Reads and writes are local, and need
 * no other process. Each read returns a copy of the value.
 */
export interface LastWriteMap<Value> extends ReadonlyMap<string, Value>, Listenable, AsyncDisposable {
  /** `host:port` for the `peers` of other processes, or that of the swim node. */
  readonly address: string;
  /** Replaces the value of a key in every process. The value is JSON, and may be or contain a `Uint8Array`. */
  set(key: string, value: Value, options?: SetOptions): this;
  /**
   * Deletes a key in every process, and returns whether it had a value here. In a process that has tied the key, it ends only
   * that tie, and the ties of other processes stay.
   */
  delete(key: string): boolean;
  /**
   * Resolves when each write so far has reached another process that has the map open. It waits while there is no such peer,
   * and rejects with `shutting_down` if the map closes without one. The signal ends only the wait.
   */
  replicated(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>;
  /** When a key expires, in milliseconds since 1970 by the clock of this process. Undefined if it has no value or no deadline. */
  expiresAt(key: string): number | undefined;
  /** The keys with their values. With `prefix`, only the keys that begin with it, in ascending order. */
  entries(options?: { readonly prefix?: string | undefined }): ReturnType<ReadonlyMap<string, Value>['entries']>;
  /** Resolves when all changes so far would survive a crash or a power failure. Rejects if they cannot be written, or without `directory`. The signal ends only the wait. */
  saved(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>;
  /** Whether the map has loaded the content of a peer, from which one, and which peers it reaches. */
  status(): MapStatus;
  /** Replaces the list of peers. Throws for a map over swim. */
  setPeers(peers: readonly string[]): void;
  /** Calls the listener for each event. Returns a function that removes it. */
  on<Name extends keyof LastWriteMapEvents<Value>>(
    name: Name,
    listener: (about: LastWriteMapEvents<Value>[Name]) => void,
  ): () => void;
  /** Ends the ties of this process, hands its last changes to the peers, saves them, and stops. The content stays readable. */
  close(): Promise<void>;
}
