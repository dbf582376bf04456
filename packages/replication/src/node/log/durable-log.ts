import type { AckLevel } from '../../core/index.js';

/** A committed entry. */
export interface CommittedEntry {
  /** The same on every replica. Positions rise from 1, and a promotion skips some. */
  readonly position: number;
  /** The reader's own copy. */
  readonly bytes: Buffer;
}

/** What one replica knows about the log. */
export interface DurableLogStatus {
  /** A replica is `joining` from its start with an empty directory until it has caught up. */
  readonly role: 'primary' | 'follower' | 'joining';
  /** The name of the primary, if this replica is the primary or is connected to it. */
  readonly primary: string | undefined;
  /** The oldest position that was not trimmed. */
  readonly first: number;
  /** Readers of this replica see the entries up to this position. */
  readonly committed: number;
  /** The last position on the disk of this replica. */
  readonly last: number;
  /** Why this replica cannot write or read its files, or that it has lost entries. */
  readonly problem: string | undefined;
  /** The other replicas. */
  readonly peers: readonly {
    readonly name: string;
    /** @deprecated Use `name`. */
    readonly id: string;
    readonly connected: boolean;
    /** The entries that the peer has not acknowledged, and the age of the oldest. Only the primary knows them. */
    readonly lag: { readonly entries: number; readonly seconds: number } | undefined;
    /** Why the last attempt to reach it failed. */
    readonly problem: string | undefined;
  }[];
}

/** Options of every method that waits. */
export interface Waiting {
  /** Stops waiting and rejects with the signal's reason. An operation that has begun continues. */
  readonly signal?: AbortSignal | undefined;
}

/** An open log, alone or one of several replicas. Later releases may add members. */
export interface DurableLog extends AsyncDisposable {
  /**
   * Appends an entry of at most 1 MiB, and resolves to its position once it is on as many disks as `ack` demands, by default a
   * majority. A string is stored as UTF-8. After an error with `details.indeterminate`, the entry may still be committed, and
   * so it may after an abort. A follower forwards the entry to the primary. The entries of one replica keep the order of the calls.
   */
  append(bytes: Uint8Array | string, options?: { readonly ack?: AckLevel } & Waiting): Promise<number>;
  /** Appends up to 10 000 entries of together 1 MiB in a row, all or none, and resolves to their positions. */
  append(list: readonly (Uint8Array | string)[], options?: { readonly ack?: AckLevel } & Waiting): Promise<number[]>;
  /**
   * Yields the committed entries from a position on, by default from the oldest, and then waits for more. It ends when the log
   * is closed, and throws the reason of an aborted signal.
   */
  follow(from?: number, options?: Waiting): AsyncIterableIterator<CommittedEntry>;
  /** The position that was saved under this name. Without one, the position before the oldest entry. */
  cursor(name: string): number;
  /** Stores a committed position under a name, on the disk of this replica. */
  saveCursor(name: string, position: number, options?: Waiting): Promise<void>;
  /** Removes a cursor, so that it no longer holds back `trim`. */
  deleteCursor(name: string, options?: Waiting): Promise<void>;
  /**
   * Drops this replica's entries up to a position, except those that one of its cursors has not passed or that another replica
   * lacks. Resolves to the oldest position that is left.
   */
  trim(position: number, options?: Waiting): Promise<number>;
  /** Makes this replica the primary. It first fences a majority against the old one, and fetches the entries that it lacks. */
  promote(options?: Waiting): Promise<void>;
  /** Returns the role, the positions and the lag. */
  status(): DurableLogStatus;
  /** Waits for the appends that have begun, ends the readers, and closes sockets and files. */
  close(): Promise<void>;
}
