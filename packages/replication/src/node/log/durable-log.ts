import type { AckLevel } from '../../core/index.js';

/** A committed entry. */
export interface CommittedEntry {
  /** The same on every replica. Positions rise from 1. Promotions, replicated cursors and trims take up some. */
  readonly position: number;
  /** The reader's own copy. */
  readonly bytes: Buffer;
  /** Set if the entry was rescued from a replica that returned: the position at which it was first appended. */
  readonly firstPosition?: number;
}

/**
 * Does the work for one entry of `consume`. The signal aborts when another replica may take the entry over. A handler that
 * returns has finished its entry. If it throws, the entry is repeated, on this replica or another.
 */
export type EntryHandler = (entry: CommittedEntry, context: { readonly signal: AbortSignal }) => unknown;

/** The content of your own store. */
export interface SuppliedSnapshot {
  /** The last entry that the bytes include. */
  readonly position: number;
  /** Of any size, if it is a stream or another iterable. */
  readonly bytes: Uint8Array | string | Iterable<Uint8Array | string> | AsyncIterable<Uint8Array | string>;
}

/** The option `snapshot`. The signal aborts when the transfer is over, whether it has succeeded or not. */
export type SnapshotSource = (context: {
  readonly signal: AbortSignal;
}) => SuppliedSnapshot | Promise<SuppliedSnapshot>;

/** The content of another replica's store. */
export interface FetchedSnapshot {
  /** The last entry that the bytes include. Go on with `follow(position + 1)`. */
  readonly position: number;
  /** It can be read once, and throws if the transfer breaks off. */
  readonly bytes: AsyncIterable<Buffer>;
}

/** What one replica knows about the log. */
export interface DurableLogStatus {
  /** A replica is `joining` from its start with an empty directory until it has caught up. */
  readonly role: 'primary' | 'follower' | 'joining';
  /** The name of the primary, if this replica is the primary or is connected to it. */
  readonly primary: string | undefined;
  /** The oldest position that was not trimmed. */
  readonly first: number;
  /** The position of the last entry that this replica has, and knows to be committed. */
  readonly committed: number;
  /** The position of the last entry on the disk of this replica. */
  readonly last: number;
  /** Why this replica cannot use its files or lacks a primary or a majority, that it has lost entries, or why its consumer makes no progress. */
  readonly problem: string | undefined;
  /** The replicated cursors and those of this replica, the oldest first. No trim passes the first one. */
  readonly cursors: readonly {
    readonly name: string;
    readonly position: number;
    /** How many committed entries follow it. If a trim has passed the cursor, each trimmed position counts as one. */
    readonly lag: number;
    readonly replicated: boolean;
    /** The replica that runs its consumer now. */
    readonly replica: string | undefined;
  }[];
  /** The other replicas. */
  readonly peers: readonly {
    readonly name: string;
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
   * is closed. It throws the reason of an aborted signal, and an error with `details.first` if its next entry was trimmed.
   */
  follow(from?: number, options?: Waiting): AsyncIterableIterator<CommittedEntry>;
  /**
   * Like `follow`, but it ends after the last entry that any replica had committed at the time of the call. It needs a majority, and
   * throws rather than end early.
   */
  read(from?: number, options?: Waiting): AsyncIterableIterator<CommittedEntry>;
  /**
   * Passes each entry to the handler, in order, on one of the replicas that call it with this name. It saves a replicated cursor
   * after each entry, so a failover repeats at most one. It resolves when the log is closed, and rejects with the reason of an
   * aborted signal. In both cases, the handler has 5 seconds to finish its entry.
   */
  consume(name: string, handler: EntryHandler, options?: Waiting): Promise<void>;
  /**
   * The position that was saved under this name, as far as this replica knows. Without one it is the position before the oldest
   * entry, or 0 on a replica that has replaced its disk or has returned too late for a trim.
   */
  cursor(name: string): number;
  /** Stores a committed position under a name: on the disk of this replica, or with `replicated` on a majority. A name stays replicated. */
  saveCursor(
    name: string,
    position: number,
    options?: { readonly replicated?: boolean | undefined } & Waiting,
  ): Promise<void>;
  /** Removes a cursor, so that it no longer holds back `trim`. */
  deleteCursor(name: string, options?: Waiting): Promise<void>;
  /**
   * Drops the entries up to a position on all replicas, except those that a replicated cursor or one of this replica has not passed.
   * It needs a majority. Resolves to the oldest position that is left here.
   */
  trim(position: number, options?: Waiting): Promise<number>;
  /** Fetches what the option `snapshot` supplies at the primary, or else at another replica. */
  fetchSnapshot(options?: Waiting): Promise<FetchedSnapshot>;
  /** Makes this replica the primary. It first fences a majority against the old one, and fetches the entries that it lacks. */
  promote(options?: Waiting): Promise<void>;
  /** Returns the role, the positions and the lag. */
  status(): DurableLogStatus;
  /** Waits for the handlers and appends that have begun, ends the readers, and closes sockets and files. */
  close(): Promise<void>;
}
