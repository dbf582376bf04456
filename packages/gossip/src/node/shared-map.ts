import type { Keyring } from '@engram/kernel/internal/node';
import type { EngramError } from '@engram/kernel';
import type { Listenable, ServiceHost } from '@engram/kernel/node';
import type { GossipOptions } from '../core/index.js';
import type { MapStatus } from './map-status.js';
import type { SwimCarrier } from './swim-link.js';

/** Where a shared map listens, and with whom it is kept equal. */
export interface SharedMapOptions extends GossipOptions {
  /** Only maps with the same name are kept equal. @default 'map' */
  readonly name?: string;
  /** `host:port` for the other processes. Port 0 takes any free port. @default '127.0.0.1:0' */
  readonly listen?: string;
  /** `host:port` of other processes, as a list or a text with commas. It may contain the own address. A name stands for up to 16 of its addresses, and is looked up every 10 s. Two processes that reach each other indirectly are kept equal, too. @default [] */
  readonly peers?: readonly string[] | string;
  /** 32 random bytes in base64. Messages are encrypted with it, and those without it are refused. @default none */
  readonly key?: string | undefined;
  /** In place of `key`, to rotate it while the map is open. */
  readonly keyring?: Keyring;
  /** Allows listening beyond loopback without a key. Every process that reaches the port can then write. @default false */
  readonly allowUnauthenticated?: boolean;
  /**
   * A node of `@engram/swim`, in place of `listen`, `peers` and `key`. Its members are the peers, and it carries the messages
   * under the topic `gossip/<name>`. Close the map before the node. @default none
   */
  readonly swim?: SwimCarrier;
  /** Keeps the map in the file `<name>.map` of this directory, which is created if need be. @default none: only in RAM */
  readonly directory?: string;
  /** With a merge: saves a change of a large value as a delta, and not as the whole value. @default false */
  readonly saveDeltas?: boolean;
  /** With a merge: the keys that this process creates leave no marker when they are deleted. @default false */
  readonly collectDeletes?: boolean;
  /** Aborts the opening. It has no effect once the map is open. */
  readonly signal?: AbortSignal | undefined;
  /** The machine to run on. `simulateService` of `@engram/netsim` passes a simulated one. @default that of `swim`, or the real one */
  readonly host?: ServiceHost | undefined;
}

/** The last argument of `set` and `update`. */
export interface WriteOptions {
  /** The key expires this many milliseconds from now, unless it has a later deadline. Without it, a deadline stays as it is. */
  readonly ttlMs?: number | undefined;
}

/** What a {@link LiveMap} reports. */
export interface LiveMapEvents {
  /** Other processes have changed these keys. */
  readonly received: { readonly keys: readonly string[]; readonly from: string };
  /** This map and that of the peer have the same content. */
  readonly equal: { readonly peer: string };
  /**
   * A peer cannot be kept equal: it has another key, name or kind of map, speaks no common version, sends what cannot be read, or a merge gives different results in
   * both processes. Or its clock differs by more than a second, or it has writes that this process's file has lost.
   * Each reason is reported once a minute at most.
   */
  readonly 'peer-reported': { readonly peer: string; readonly reason: string };
  /** A write to `directory` has failed. The changes stay in RAM, and the next change or `saved()` tries again. */
  readonly 'not-saved': { readonly error: EngramError };
  /** These keys have reached their deadline. */
  readonly expired: { readonly keys: readonly string[] };
}

/**
 * What `openSharedMap` returns for a map with a merge. It is kept equal in several processes. Reads and writes are local, and need
 * no other process.
 *
 * @typeParam Absent What `update` passes for a key without a value: undefined, unless the map has a data type.
 */
export interface LiveMap<Value, Absent = undefined>
  extends Listenable,
    AsyncDisposable,
    Iterable<readonly [key: string, value: Value]> {
  /** `host:port` for the `peers` of other processes, or that of the swim node. */
  readonly address: string;
  /** Number of keys. */
  readonly size: number;
  /** The value of a key. A change of it takes effect only through `set`. */
  get(key: string): Value | undefined;
  /** Whether a key has a value. */
  has(key: string): boolean;
  /** Merges a value into the present one, and returns the result. After a delete that this map has seen, the key starts afresh. */
  set(key: string, value: Value, options?: WriteOptions): Value;
  /** Sets what `change` makes of the present value. A map with a data type passes its `empty()` for a key without one. */
  update(key: string, change: (present: Value | Absent) => Value, options?: WriteOptions): Value;
  /**
   * The actor with which this process changes the value of a key. Call it within `update`. With `directory` it outlasts
   * each restart at which all peers confirm the file, and the map saves each of its writes before it sends it.
   */
  actorFor(key: string): string;
  /** Whether the map has loaded the content of a peer, from which one, and which peers it reaches. */
  status(): MapStatus;
  /** The keys that have a value. */
  keys(): IterableIterator<string>;
  /**
   * Resolves when each write so far has reached another process that has the map open. It waits while there is no such peer,
   * and rejects with `shutting_down` if the map closes without one. The signal ends only the wait.
   */
  replicated(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>;
  /** When a key expires, in milliseconds since 1970 by the clock of this process. Undefined if it has no value or no deadline. */
  expiresAt(key: string): number | undefined;
  /** The keys with their values. With `prefix`, only the keys that begin with it, in ascending order. */
  entries(options?: { readonly prefix?: string | undefined }): IterableIterator<readonly [key: string, value: Value]>;
  /** Resolves when all changes so far would survive a crash or a power failure. Rejects if they cannot be written, or without `directory`. The signal ends only the wait. */
  saved(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>;
  /** Calls the listener for each event. Returns a function that removes it. */
  on<Name extends keyof LiveMapEvents>(name: Name, listener: (about: LiveMapEvents[Name]) => void): () => void;
  /** Deletes a key in every process. It wins over writes that other processes make before they have seen it. */
  delete(key: string): void;
  /** Replaces the list of peers. Throws for a map over swim. */
  setPeers(peers: readonly string[]): void;
  /** Hands over what only this process has to a peer, or warns that it could not. Then saves it, and stops. The content stays readable. */
  close(): Promise<void>;
}
