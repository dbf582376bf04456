import type { Outcome } from '../core/contacts.js';
import type { Peers } from '../core/holders.js';

export const requestMs = 10_000;

export type LinkOutcome = Outcome | 'lacks-real-kinds';

/** What a link tells its map. */
export interface LinkListener {
  /**
   * Returns the answer, if any. The link gives it to the sender's `received` before that link's `send` resolves.
   *
   * @param isOwn Whether this very link has sent the message, to an address that leads back to it.
   */
  received(from: string, message: Uint8Array, isOwn?: boolean): Uint8Array | undefined;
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
  /**
   * Resolves with `delivered` when the peer has handled the message. Never rejects.
   *
   * @param hasRealKinds Sends the message in a way that the link of release 0.9.0 refuses, whose map would drop it.
   */
  send(to: string, message: Uint8Array, hasRealKinds?: boolean): Promise<LinkOutcome>;
  close(): Promise<void>;
}
