import type { Outcome } from '../core/contacts.js';
import type { Peers } from '../core/holders.js';

/** Other processes would refuse a larger message. It has room for the largest value. */
export const messageBytesMax = 16 * 1024 * 1024;
export const requestMs = 10_000;

/** What a link tells its map. */
export interface LinkListener {
  received(from: string, message: Uint8Array): void;
  peersChanged(peers: Peers): void;
  /** Resolves with whether the messages made so far may leave this process. Never rejects. */
  maySend(): boolean | Promise<boolean>;
  /** A peer cannot be kept equal. */
  refused(peer: string, reason: string): void;
}

/** Carries the messages of one map. */
export interface Link {
  /** The name of the map. */
  readonly name: string;
  /** Whether the peers include processes that need not have the map. */
  readonly listsOthers: boolean;
  /** The name of this process among its peers. */
  readonly self: string;
  readonly address: string;
  start(listener: LinkListener): void;
  setPeers(peers: readonly string[]): void;
  /** Resolves with `delivered` when the peer has handled the message. Never rejects. */
  send(to: string, message: Uint8Array): Promise<Outcome>;
  close(): Promise<void>;
}
