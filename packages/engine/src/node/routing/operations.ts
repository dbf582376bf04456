/** Operations that clients can call, implemented by the engine of this node and by the router in front of it. */
import type { MemoryId, NodeId, SpaceId } from '@engram/kernel';
import type { Conflict, Memory, SpacePolicy, SpaceSummary, MemoryDraft } from '@engram/memory';
import type { AgedPattern } from '../../core/patterns/consolidation-record.js';
import type {
  BatchResult,
  ConflictList,
  ConflictsRequest,
  Durability,
  ForgetResult,
  ListRequest,
  RecallAnswer,
  RecallRequest,
  Resolution,
  SpaceRange,
  StoreResult,
  WriteOptions,
} from '../engine/index.js';
import type { ErasureOperations } from '../erasure/erasure-operations.js';
import type { PatternsOptions } from '../patterns/consolidator.js';
import type { Consistency } from './route.js';

/** Options of a read that only the router needs. */
export interface ReadOptions {
  /** Which replicas may answer. @default the header `x-engram-consistency`, else `primary` */
  readonly consistency?: Consistency | undefined;
  /**
   * Whether the level `primary` refuses the read rather than let another replica answer. A space with the policy `available` never
   * refuses. @default false for a recall; gets and lists always do @internal
   */
  readonly current?: boolean | undefined;
  /** Whether the answer must have the vectors. If not, another node may omit them. @default false */
  readonly embeddings?: boolean | undefined;
}

/** Options of a recall that only the router needs. */
export interface RecallOptions extends ReadOptions {
  /**
   * Receives the best answer so far, each time that further nodes have answered. Not called for the final answer, and never
   * if one node has all that was asked for.
   */
  readonly onImproved?: ((answer: RecallAnswer) => void) | undefined;
}

/** All spaces of the cluster, as far as they can be read. */
export interface SpaceList {
  /** Sorted by id. */
  readonly spaces: readonly SpaceSummary[];
  /** Empty if the list is complete. Otherwise spaces of these partitions may be missing, or have outdated numbers. */
  readonly missing: readonly {
    readonly partitions: readonly number[];
    readonly node?: NodeId | undefined;
    readonly reason: string;
  }[];
}

/** One page of a space. */
export interface ListAnswer {
  readonly memories: readonly Memory[];
  /** The ids of those of them that another memory supersedes, on whichever page that is. Absent if there are none. */
  readonly superseded?: readonly MemoryId[];
  /** The `after` of the next page. Absent on the last page. */
  readonly next?: MemoryId;
}

/**
 * Implemented by the engine, and by the router that forwards what the engine cannot answer. Both throw the same errors.
 */
export interface MemoryOperations {
  /**
   * Session token for `x-engram-session`. With it, the client reads its earlier writes and those made through these
   * operations. Undefined before the first write, and on a node that runs alone.
   */
  readonly session?: string | undefined;
  /**
   * Why a read through these operations may miss the latest writes. Undefined if it cannot. Recalls and lists of
   * spaces report this in their answers instead.
   */
  readonly staleReason?: string | undefined;
  /** Deletes spaces, and forgets by filter. */
  readonly erasure: ErasureOperations;
  /** Stores one memory. */
  store(draft: MemoryDraft, options?: WriteOptions): Promise<StoreResult>;
  /** Stores many memories. Each has its own result. They may take effect in any order, so a key should occur only once. */
  storeBatch(drafts: readonly MemoryDraft[], options?: WriteOptions): Promise<readonly BatchResult[]>;
  /** Deletes a memory permanently. */
  forget(space: SpaceId, id: MemoryId, options?: WriteOptions): Promise<ForgetResult>;
  /** For a dry run: throws if the memory is not the caller's to forget. Absent where memories have no owners. */
  checkForget?(space: SpaceId, id: MemoryId): Promise<void>;
  /** Returns one memory by its id. */
  get(space: SpaceId, id: MemoryId): Memory | Promise<Memory>;
  /** Returns one page of a space, by id. */
  list(space: SpaceId, request: ListRequest & ReadOptions): ListAnswer | Promise<ListAnswer>;
  /** Returns the memories that match a cue. */
  recall(request: RecallRequest & RecallOptions): RecallAnswer | Promise<RecallAnswer>;
  /** Lists the spaces of the whole cluster, or a range of them. */
  listSpaces(range?: SpaceRange): SpaceList | Promise<SpaceList>;
  /** Describes one space. */
  space(space: SpaceId): SpaceSummary | Promise<SpaceSummary>;
  /** Returns the topics that keep coming up in a space, the largest first. */
  patterns(space: SpaceId, limit: number, options?: PatternsOptions): Promise<readonly AgedPattern[]>;
  /** Lists the ids under which different memories were stored, on sides of a network partition. */
  listConflicts(request: ConflictsRequest): ConflictList | Promise<ConflictList>;
  /** Resolves such a conflict, or takes the last decision about it back. */
  decideConflict(space: SpaceId, id: MemoryId, resolution: Resolution): Promise<Conflict>;
  /** Replaces the policy of a space, and creates the space if it is new. */
  setSpacePolicy(
    space: SpaceId,
    policy: SpacePolicy,
  ): Promise<{ readonly summary: SpaceSummary; readonly durability: Durability }>;
}

/** Context of a request. The call context of gRPC implements it. */
export interface Caller {
  /** Reads a header, or a key of metadata; names are in lower case. */
  header(name: string): string | undefined;
  /** Milliseconds until the deadline of the client. `Infinity` without a deadline. */
  remainingMs(): number;
  /** Id of the request in the logs of this node. */
  readonly requestId: string;
  /** Aborts when the client disconnects. */
  readonly signal?: AbortSignal | undefined;
  /** Whether the client has disconnected, where a signal for each request would cost too much. */
  isGone?(): boolean;
}

/** Returns the operations for one request. */
export type OperationsFor = (caller: Caller) => MemoryOperations;
