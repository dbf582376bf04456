/** Parameters and results of the engine. */
import type { Clock, EngramError, Log, NodeId, Random, SpaceId } from '@engram/kernel';
import type {
  IfVersion,
  ListOptions,
  ackLevels,
  Backlog,
  Conflict,
  Memory,
  MemoryStoreOptions,
  StoreStatus,
} from '@engram/memory';
import type { LogStatus, WalOptions } from '@engram/replication';
import type { Durability as LoggedDurability } from '@engram/cluster';
import type { DataDirectory } from '@engram/cluster/internal/node';
import type { CommitLogFactory } from './commit-log.js';
import type { WritePace } from './write-pace.js';

/** How many replicas must have a write before it is acknowledged. */
export type AckLevel = (typeof ackLevels)[number];

/** How durable a write is. */
export interface Durability extends Omit<LoggedDurability, 'reached'> {
  /**
   * `provisional`: no node that may write the space could be reached. The write is on this disk, and goes through the log
   * of its partition once the nodes reach each other again.
   */
  readonly reached: AckLevel | 'provisional';
}

/** How durable a write must be, and how its repetitions are recognised. */
export interface WriteOptions extends IfVersion, WritePace {
  /** @default the level of the space's policy, then that of the commit log */
  readonly ack?: AckLevel;
  /** 1 to 255 printable ASCII characters; the same key with the same draft within 24 h stores once. */
  readonly idempotencyKey?: string;
  /**
   * For a part of a batch: the index of each draft in the batch of the client, which its idempotency key contains.
   * @default the indexes of the drafts
   */
  readonly places?: readonly number[];
  /** Set for a retry: the milliseconds since an attempt that may have succeeded. It does not refill a space deleted since. @internal */
  readonly retryAgeMs?: (() => number) | undefined;
}

/** A stored memory, and how durable it is. */
export interface StoreResult {
  readonly outcome: 'stored' | 'already-stored';
  readonly memory: Memory;
  readonly durability: Durability;
}

/** The result of one item of a batch. */
export type BatchResult = StoreResult | { readonly outcome: 'refused'; readonly error: EngramError };

/** Which page of a space to list. */
export type ListRequest = ListOptions;

/** Which conflicts to list. */
export interface ConflictsRequest {
  readonly limit: number;
  /** @default 'open' */
  readonly which?: 'open' | 'all';
  /** Only this space. @default all */
  readonly space?: string | undefined;
  /** The spaces of the client's key. Other nodes apply the key themselves. @default all */
  readonly within?: ((space: SpaceId) => boolean) | undefined;
}

/** Conflicts by space and id. */
export interface ConflictList {
  readonly conflicts: readonly Conflict[];
  /** Nodes that did not answer, or whose answer was filled by other spaces. Conflicts that only they know are missing. */
  readonly missingNodes: readonly NodeId[];
}

/** Options of `openEngine`. */
export interface EngineOptions {
  readonly dataDirectory: string;
  /** Stored at the first start. Generated when it is neither configured nor on disk. */
  readonly nodeId?: NodeId;
  readonly version: string;
  readonly random: Random;
  /** Milliseconds since 1970. */
  readonly wallClockMs: () => number;
  readonly wal?: Omit<WalOptions, 'directory' | 'knownDurableLsn'>;
  readonly memory?: Omit<MemoryStoreOptions, 'directory'>;
  /** Time limit of a recall that does not name one. @default 5000 */
  readonly recallTimeoutMs?: number;
  /** How often the store is flushed so that the log can be truncated. @default 5000 */
  readonly checkpointEveryMs?: number;
  /** How often the patterns of spaces are brought up to date, once somebody has asked for them. @default 300000 */
  readonly consolidateEveryMs?: number;
  /** How often expired memories are forgotten. @default 30000 */
  readonly expireEveryMs?: number;
  /** How long after a memory is forgotten its text is purged from the disk, at the latest. @default 86400000 */
  readonly purgeAfterMs?: number;
  readonly log?: EngineLog;
  /** Number of partitions among which the spaces are distributed. @default 1024 */
  readonly partitions?: number;
  /** How writes become durable. @default in the log of this node only */
  readonly commitLog?: CommitLogFactory;
  /** Puts something around the commit log, such as to measure the steps of a write. @default nothing */
  readonly aroundCommitLog?: ((open: CommitLogFactory) => CommitLogFactory) | undefined;
  /** Clock of the engine itself. The options of the log and the store have their own. @default the machine's */
  readonly clock?: Clock;
  /** A data directory that is already open. @default opens `dataDirectory` */
  readonly directory?: DataDirectory;
}

/** The part of a pino logger that the engine uses. */
export type EngineLog = Log;

/** The state of the log, the store and the memories of a node. */
export interface EngineStatus {
  readonly nodeId: NodeId;
  readonly version: string;
  readonly dataDirectory: string;
  readonly startedAtMs: number;
  readonly uptimeMs: number;
  readonly health: EngineHealth;
  readonly memories: number;
  readonly spaces: number;
  /** Number of ids under which several memories were stored. */
  readonly conflicts: number;
  /** The patterns that this node keeps up to date. */
  readonly consolidation: {
    readonly runs: number;
    /** Duration of the last run in milliseconds. */
    readonly lastMs: number;
    /** When it ended, in milliseconds since 1970. Undefined before the first run. */
    readonly lastEndedAtMs?: number;
    readonly spaces: number;
    readonly patterns: number;
  };
  /** Writes that this node accepted without their primary, and that no log has yet. */
  readonly provisional: number;
  /** Memories that are damaged on this disk and were not replaced yet. */
  readonly damaged: number;
  readonly log: LogStatus;
  readonly store: StoreStatus & {
    /** Size of the encoded memories in bytes. */
    readonly bytes: number;
    /** Applied and readable, but not yet committed. The log has these entries. */
    readonly backlog: Backlog;
  };
  readonly appliedLsn: number;
  readonly durableAppliedLsn: number;
}

/** Whether the node can store and recall, and why not. */
export interface EngineHealth {
  readonly status: 'healthy' | 'degraded' | 'failed';
  readonly reasons: readonly string[];
}

/** The result of a forget. */
export interface ForgetResult {
  readonly durability: Durability;
  /** How many exchanges of chats went with the memory, because they had stored it. Absent if none did. */
  readonly exchanges?: number;
}
