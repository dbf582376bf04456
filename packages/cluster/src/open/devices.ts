import type { DiscoverySource } from '@engram/discovery';
import type { Clock, Log } from '@engram/kernel';
import type { ByteStream } from '@engram/peers';
import type { Settings } from './options.js';
import type { Secrets } from './protocol/handshake.js';

/** What a directory's node is started from. */
export interface NodeOrder {
  readonly settings: Settings & { readonly directory: string; readonly isCommand?: boolean };
  readonly source: DiscoverySource | undefined;
  readonly log: Log;
}

/** Why a node has ended. `lost` means that its directory was removed or replaced. */
export type NodeEnd = { readonly kind: 'stopped' | 'lost' } | { readonly kind: 'failed'; readonly reason: string };

/** What a directory shows without its lock. What cannot be read is undefined. */
export interface DirectoryState {
  /** Empty if there is no node's data. */
  readonly nodeId?: string | undefined;
  /** The text of `settings.json`. */
  readonly settings?: string | undefined;
  /** Names the process that has held it last. */
  readonly holder?: string | undefined;
}

/** The node of a directory, in this process. */
export interface HeldNode {
  readonly isRunning: boolean;
  /** Resolves when the directory is released. */
  readonly ended: Promise<NodeEnd>;
  /** Stops the node, and releases the directory. */
  stop(): Promise<void>;
}

/** By what `peers` may name a machine. */
export interface Machine {
  readonly hostName: string;
  /** The addresses of its interfaces. */
  readonly ownIps: readonly string[];
}

/** What `openCluster` takes from its machine. Simulations replace this and nothing else. Only `keepAlive` keeps the process alive. */
export interface Devices {
  readonly clock: Clock;
  readonly log: Log;
  readonly encrypt: Secrets['encrypt'];
  wallClockMs(): number;
  /** Keeps the process alive until the returned function is called, once. */
  keepAlive(): () => void;
  absolutePath(path: string): string;
  machine(): Machine;
  /** Whether the node of a directory has joined or formed a cluster. */
  hasCluster(directory: string): Promise<boolean>;
  /** The IP addresses of a host. */
  lookUp(host: string): Promise<readonly string[]>;
  connect(address: string): ByteStream;
  /** Never rejects. */
  readDirectory(directory: string): Promise<DirectoryState>;
  /** Connects to the node of a directory. Undefined if none listens. */
  connectLocal(directory: string): Promise<ByteStream | undefined>;
  /** Locks the directory, and starts its node. @throws EngramError `data_directory_locked`, and what a start throws */
  hold(order: NodeOrder): Promise<HeldNode>;
}
