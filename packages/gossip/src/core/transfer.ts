import type { MapMessage } from './map-messages.js';

/** Moves the content of a map to or from one peer, with one request at a time. Each request may be repeated. */
export interface Transfer {
  readonly isDone: boolean;
  /** Rises whenever the transfer gets closer to its end. */
  readonly progress: number;
  request(): Uint8Array;
  /** Takes a message of the peer. Returns whether it completes the response. */
  received(message: MapMessage): boolean;
  /** The peer has handled the request. Returns whether that is all that the request needs. */
  delivered?(): boolean;
}

/** Merges a record of the peer, or reports that it is refused. */
export type MergeRecord = (tree: string, key: string, text: string) => void;
