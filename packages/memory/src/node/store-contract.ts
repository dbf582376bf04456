import { parseSpaceId, type MemoryId, type SpaceId } from '@engram/kernel';
import type { Cue, MemoryFilter, RecallHit, RecallOptions } from '../core/cue.js';
import type { Memory } from '../core/memory.js';
import type { Pattern } from '../core/patterns/pattern-index.js';
import type { ListOrder } from '../core/list-order.js';
import type { StoreIntegrity } from './records/damaged-memories.js';
import type { ConflictDecision, LoggedOperation, Operation, StoreOperation } from './records/operation.js';
import type { Position } from './database/overlay.js';
import type { IdempotencyRecord } from './records/record-codec.js';
import type { RecallIndexes } from './recall/recall-indexes.js';
import type { RecordDigests } from './digests/record-digests.js';
import type { RecordFingerprint } from './digests/record-fingerprints.js';
import type { DueMemories } from './due-memories.js';
import type { HeldMemories } from './held-memories.js';
import type { LateVectors } from './recall/late-vectors.js';
import type { StorePurge } from './erasure/store-purge.js';
import type { VersionTombstones } from './erasure/version-tombstones.js';
import type { DeletedSpaces } from './erasure/space-deletions.js';
import type { SpaceSummary } from './spaces/space-state.js';
import type { SpaceDirectory } from './spaces/space-table.js';
import type { StoreStatus } from './store-options.js';

/**
 * A memory, or the reason why there is none: forgotten (at `atMs`, milliseconds since 1970 UTC), never stored, or damaged
 * on disk.
 */
export type LookupResult =
  | { readonly kind: 'memory'; readonly memory: Memory }
  | { readonly kind: 'forgotten'; readonly atMs: number }
  | { readonly kind: 'absent' }
  | { readonly kind: 'damaged' };

/** Selects a page of the memories of a space. */
export interface ListOptions extends MemoryFilter {
  /** Only memories that have this tag, in exactly this spelling. */
  readonly tag?: string;
  /** At most this many, at least 1. */
  readonly limit: number;
  /** By id, or by `whenMs` from either end. @default 'id' */
  readonly order?: ListOrder;
  /** `next` of the page before. In the order by id, it can be any id. */
  readonly after?: MemoryId;
  /** Leaves out memories that are damaged on disk. @default a page with one throws `unavailable` */
  readonly skipsDamaged?: boolean;
  /** Leaves out the memories that are due at this time. @internal */
  readonly asOfMs?: number;
}

/** One page of the memories of a space. */
export interface ListPage {
  /** Without an `order` by id ascending, which for ULIDs is the order in which they were stored. */
  readonly memories: readonly Memory[];
  /** The ids of those of them that another memory supersedes, on whichever page that is. Absent if there are none. */
  readonly superseded?: readonly MemoryId[];
  /**
   * The `after` of the next page; absent on the last page. A page can have fewer than `limit` memories, or none, and
   * still have a next page: it ends after `listScanMax` records were read (with a rare tag and no index), or
   * `listBytesMax` bytes.
   */
  readonly next?: MemoryId;
}

/** A hit of a recall, with its memory. */
export type StoreHit = RecallHit & { readonly memory: Memory };

/** The result of a recall from several spaces. The hits of each space, and their memories, are of one moment. */
export interface StoreRecall<Hits extends Iterable<StoreHit> = readonly StoreHit[]> {
  readonly hits: Hits;
  /** Hits that are left out, because all memories together may have at most `recallBytesMax` bytes. */
  readonly tooLarge: readonly (RecallHit & { readonly space: SpaceId })[];
  readonly confidence: number;
  /** Spaces that were not searched because the time was up, or because their index was dropped. */
  readonly missed: readonly SpaceId[];
}

/** An id under which different memories were stored, on sides of a network partition that did not see each other. */
export interface Conflict {
  /** The memory that keeps the id; absent if this store does not have it yet. */
  readonly memory?: Memory;
  /** The other memories that were stored under the id. */
  readonly others: readonly Memory[];
  /** The last decision about them. */
  readonly decision?: ConflictDecision;
}

/** A part of a snapshot, and the cursor of the next part, which is empty after the last. */
export interface SnapshotPart {
  readonly operations: readonly Operation[];
  readonly next: string;
}

/** A position in the log, with the highest clock stamp and the position of each partition up to there. */
export interface Applied {
  readonly lsn: number;
  readonly hlc: bigint;
  readonly partitions: ReadonlyMap<number, Position>;
}

/** The operations that are applied but not yet committed. */
export interface Backlog {
  /** Applied and readable, but not yet durable in lmdb (they are in the log). */
  readonly operations: number;
  readonly bytes: number;
  /**
   * True if the backlog is too large: accept no new work until it shrinks. `apply` itself never refuses, because its
   * operations are already logged.
   */
  readonly saturated: boolean;
}

/** The space that exists from the start. */
export const defaultSpace: SpaceId = parseSpaceId('default');

/**
 * The memories of one node: applied in log order, readable at once, durable in lmdb shortly after.
 *
 * ```text
 * log entry durable -> apply -> overlay + recall index (reads see it)
 *                                  \-> every flushEveryMs: one lmdb transaction, position included -> durableApplied
 * ```
 *
 * The log makes a write durable. In a crash the store can lose everything after `durableApplied`. When it is opened
 * again, the caller must apply the log again from `applied.lsn + 1`. Later releases may add members, so do not
 * implement it.
 */
export interface MemoryStore {
  /**
   * The position up to which operations are applied. After opening, this is the position in lmdb, and the log must be
   * replayed from `lsn + 1`.
   */
  readonly applied: Applied;
  /** The last lsn that is durable in lmdb. The log can be truncated up to here, and no further. */
  readonly durableApplied: number;
  /**
   * Throws if an operation must not be logged: EngramError `id_conflict` if the id has another memory,
   * `capacity_exhausted`, `embedding_dimension_mismatch`, or `invalid_argument` for a memory that `checkMemory`
   * refuses. Changes nothing. Operations in flight are not counted, so a limit can be exceeded by their number.
   */
  checkCapacity(operation: Operation): void;
  /**
   * Applies logged operations in order, synchronously. Operations at or below `applied.lsn` are skipped. The log
   * takes precedence: a logged memory replaces another one that the store has under the same id. Call `checkCapacity`
   * before an operation is logged.
   */
  apply(batch: readonly LoggedOperation[]): void;
  /**
   * Merges a snapshot from another replica of these spaces, without log entries. A memory in the snapshot replaces
   * the local one with the same id; all other local memories and the log position stay. The result is durable after
   * the next `flush`. The local log cannot replay it.
   */
  merge(operations: readonly Operation[]): void;
  /**
   * Removes a space from this store, as if nothing had ever been stored or forgotten in it, because its replicas are
   * on other nodes. Readers stop seeing it at once; it is removed from disk some time after this resolves. No
   * operation may write to the space before that. Rejects with `disk_full` or `internal`; call it again in that case.
   */
  removeSpace(space: SpaceId): Promise<void>;
  /**
   * Reads a snapshot of spaces: operations that produce a replica when they are merged. Begins at `cursor`, empty for
   * the start, and returns at least one operation if any is left, and otherwise at most `bytesMax` bytes of content.
   * Changes made after the first part may be missing. Throws `invalid_argument` for a cursor that this method did not
   * return.
   *
   * @param earlier Replaces what is stored under these ids.
   */
  readSnapshot(spaces: readonly SpaceId[], cursor: string, bytesMax: number, earlier?: EarlierStates): SnapshotPart;
  /**
   * The parts of the same snapshot one after another, for a backup of many spaces. Writes may happen between two parts.
   * What they change may be missing or not, so the log since the first part must be applied on top. A part can be empty.
   */
  snapshotParts(spaces: readonly SpaceId[], bytesMax: number): Iterator<readonly Operation[], void>;
  /**
   * Removes a memory as if it had never been stored, so that its id can be used again. Only for a memory that no log has.
   */
  withdraw(space: SpaceId, id: MemoryId): void;
  /** Sums over all records, to compare this store with another replica. */
  readonly digests: Pick<RecordDigests, 'of' | 'marksOf'>;
  /**
   * The fingerprints of the next records of these spaces, by space and id. Ends after `limit` of them.
   *
   * @param after `<space> <id>` of the last record of the page before, or '' for the first page.
   */
  fingerprints(spaces: readonly SpaceId[], after: string, limit: number): readonly RecordFingerprint[];
  /** The operations that give another replica these records. Those that do not exist are left out. */
  read(records: readonly Pick<RecordFingerprint, 'space' | 'id'>[]): readonly Operation[];
  /**
   * Commits everything that is applied. Rejects with `disk_full` or `internal`; nothing is lost then, and `status`
   * has the reason.
   */
  flush(): Promise<void>;
  /**
   * While it is, a commit begins as soon as the last one has ended. Each needs new pages for all that it changes, and frees the old
   * ones only for later commits. @internal
   */
  setShortOfDisk(isShort: boolean): void;
  /** The size of the uncommitted backlog. Check it before accepting new work. */
  backlog(): Backlog;
  /** Whether commits succeed. */
  status(): StoreStatus;
  /**
   * Conflicts ordered by space and id, at most `limit`.
   *
   * @param which by default those without a decision
   * @param within Only these spaces. Others do not count towards the limit.
   */
  conflicts(limit: number, which?: 'open' | 'all', within?: (space: SpaceId) => boolean): readonly Conflict[];
  /** The same without those whose memory is due at a time. @internal */
  conflictsAsOf(asOfMs: number, ...asked: Parameters<MemoryStore['conflicts']>): readonly Conflict[];
  /** The conflict about one id. Undefined if there is none. */
  conflict(space: SpaceId, id: MemoryId): Conflict | undefined;
  /** Number of ids in conflict about which nothing was decided. */
  readonly conflictCount: number;
  /** Number of memories that are damaged on this disk and were not replaced yet, in one space or in all. */
  damaged(space?: SpaceId): number;
  /** Names the damaged memories, and looks for further ones. */
  readonly integrity: StoreIntegrity;
  /** Looks up one memory by its id. */
  lookup(space: SpaceId, id: MemoryId): LookupResult;
  /** Lists memories, one page at a time; empty for an unknown space. @param options by default 100 of them */
  list(space: SpaceId, options?: ListOptions): ListPage;
  /**
   * Recalls from several spaces and merges the hits: score descending, confidence descending, space and id ascending.
   * Unknown spaces are empty. Throws as `SpaceIndex.recall`. Spaces whose embeddings have another dimension than the
   * cue are searched by words alone, unless no space has the dimension of the cue. Throws `capacity_exhausted` if the index
   * of every space was dropped.
   *
   * @param options by default the ten best
   * @param inTime Called before each space. Once it returns false, the remaining spaces are reported as missed.
   */
  recall(spaces: readonly SpaceId[], cue: Cue, options?: RecallOptions, inTime?: () => boolean): StoreRecall;
  /** Like `recall`, for a caller that yields to other work between hits. Memories forgotten during that time are omitted. */
  recallEach(
    spaces: readonly SpaceId[],
    cue: Cue,
    options?: RecallOptions,
    inTime?: () => boolean,
  ): StoreRecall<Iterable<StoreHit>>;
  /**
   * Like `recall`, but large spaces are searched by the `recallThreads` of the store. It sees all that was applied before the
   * call.
   *
   * @param spaces Each space once.
   * @param pace Lets other work run between two spaces.
   */
  recallConcurrently(
    spaces: Iterable<SpaceId>,
    cue: Cue,
    options: RecallOptions,
    inTime: () => boolean,
    pace?: { readonly isDue: boolean; step(): Promise<void> },
  ): Promise<StoreRecall<Iterable<StoreHit>>>;
  /**
   * Computes the topics of a space, the largest first, without corrected memories. The first call reads the whole space; later ones use what it found.
   * Other work runs in between.
   *
   * @param of `recent`: those of the last call may be returned, without the memories that were stored since. Forgotten
   *   and corrected memories are never in them. @default 'now'
   */
  patterns(space: SpaceId, of?: 'now' | 'recent'): Promise<readonly Pattern[]>;
  /** The same without the memories that are due at a time. @internal */
  patternsAsOf(space: SpaceId, asOfMs: number, of?: 'now' | 'recent'): Promise<readonly Pattern[]>;
  /** Computes the patterns again of all spaces that somebody asked for and that have changed. */
  refreshPatterns(): Promise<void>;
  /** The spaces whose patterns somebody asked for, and the number of patterns in them. */
  readonly knownPatterns: { readonly spaces: number; readonly patterns: number };
  /** What it takes to judge patterns that were computed earlier, or elsewhere. */
  readonly patternBasis: PatternBasis;
  /** Takes forgotten memories off the disk. */
  readonly purge: StorePurge;
  /** Keeps applied operations from readers. */
  readonly held: HeldMemories;
  /** The memories that have expired, and are not forgotten yet. @internal */
  readonly due: DueMemories;
  /** Forgets one memory and spares others under its id. @internal */
  readonly versionTombstones: VersionTombstones;
  /** The id of the record that a key has, given its slot or one of its versions. */
  latestVersion(space: SpaceId, keyed: MemoryId): MemoryId | undefined;
  /** Frees RAM at the cost of recall. */
  readonly indexes: RecallIndexes;
  /** Vectors for memories that were stored without one. */
  readonly lateVectors: LateVectors;
  /** All spaces ordered by id, always with `default`. */
  spaces(): SpaceSummary[];
  /** The names of the spaces by page and by partition, and their totals. */
  readonly spaceDirectory: SpaceDirectory;
  /** How often a space was deleted. New operations must carry it. */
  generationOf(space: SpaceId): number;
  /** Snapshots and fingerprints must name these spaces too. */
  readonly deletedSpaces: DeletedSpaces;
  /**
   * Makes an operation name the dimension of its space if its vector has another one, so that no store takes that for the space's.
   * @internal
   */
  withDimension(operation: StoreOperation): StoreOperation;
  /** The spaces whose policy has a time to live, in milliseconds. Whoever writes to the log forgets what has expired. */
  readonly lifetimes: ReadonlyMap<SpaceId, number>;
  /** By space, the memories whose own time of expiry has come. They stay until whoever writes to the log forgets them. */
  expired(nowMs: number): ReadonlyMap<SpaceId, readonly MemoryId[]>;
  /**
   * Pages of at most `limit` memories, among which are all that were stored until this time and are neither pinned nor damaged.
   * Returns when the oldest unpinned one of the others was stored. The space may change between two pages.
   * @internal
   */
  storedUntil(space: SpaceId, untilMs: number, limit: number): Iterator<readonly Memory[], number>;
  /** One space; undefined if nothing was ever stored in it and no policy was set. */
  space(id: SpaceId): SpaceSummary | undefined;
  /** The results of the request with this key, unless the key has expired. It outlives a deletion of the space: see its `generation`. */
  findIdempotencyRecord(key: string, nowMs: number): IdempotencyRecord | undefined;
  /**
   * The mark of the request that stored a memory, while its key is kept.
   * @internal
   */
  idempotencyMarkOf(space: SpaceId, id: MemoryId): StoreOperation['idempotency'];
  /** Flushes, then closes lmdb even if the flush failed. Rejects with the error of the flush. */
  close(): Promise<void>;
}

/** What the patterns of a space depend on. */
export interface PatternBasis {
  /** Changes with every record of the space, and is equal on replicas with equal records. */
  digest(space: SpaceId): number;
  /** Whether the id has a tombstone. Takes no disk access for a memory that exists. */
  isForgotten(space: SpaceId, id: MemoryId): boolean;
  /** The age of what `patterns(space, 'recent')` returns: 0 if it is current, undefined until the space was read. */
  recentAgeMs(space: SpaceId): number | undefined;
}

/** By space and id, the memory that an id had before its latest operations, or undefined if it had none. */
export type EarlierStates = ReadonlyMap<SpaceId, ReadonlyMap<MemoryId, Memory | undefined>>;
