/** The parts of the HTTP API that the command line uses. */
export interface Draft {
  readonly content: string;
  readonly memory_space?: string;
  readonly tags?: readonly string[];
  readonly confidence?: number;
  readonly when?: string;
  readonly metadata?: Readonly<Record<string, unknown>>;
  readonly id?: string;
}

export interface WireMemory {
  readonly id: string;
  readonly memory_space: string;
  readonly content: string;
  readonly tags: readonly string[];
  readonly confidence: number;
  readonly when: string;
  readonly stored_at: string;
  readonly metadata?: Readonly<Record<string, unknown>>;
  readonly embedding?: readonly number[];
}

export interface Durability {
  readonly requested: string;
  readonly reached: string;
  readonly copies: number;
}

export interface Conflict {
  readonly memory_space: string;
  readonly id: string;
  readonly kept?: WireMemory;
  readonly others: readonly WireMemory[];
  readonly decision?: { readonly strategy: string; readonly preferred?: string; readonly made: readonly string[] };
}

export interface ConflictList {
  readonly total: number;
  readonly conflicts: readonly Conflict[];
  readonly missing_nodes: readonly string[];
}

export interface ConflictsResolved {
  readonly remaining: number;
  readonly conflicts: readonly Conflict[];
}

export interface StoredMemory extends WireMemory {
  readonly durability: Durability;
}

export interface WireError {
  readonly code: string;
  readonly message: string;
  readonly hint?: string;
  readonly retryable?: boolean;
  readonly retry_after_ms?: number;
  readonly node?: string;
  readonly space?: string;
  readonly indeterminate?: boolean;
  readonly request_id?: string;
}

/** The result of one line of a streamed batch. */
export interface BatchLine {
  readonly line: number;
  readonly outcome: 'stored' | 'already_stored' | 'refused';
  readonly id?: string;
  readonly error?: WireError;
  /** Covers all lines up to this one. Present at least on the last line. Absent on a node that runs alone. */
  readonly session?: string;
}

export interface History {
  readonly memories: readonly WireMemory[];
  readonly missing: readonly string[];
}

export interface ListPage {
  readonly memories: readonly (WireMemory & { readonly superseded?: boolean })[];
  readonly next?: string;
  /** Why the latest memories may be missing. Absent when the page is complete. */
  readonly partial?: string;
}

export interface RecallRequest {
  readonly cue: {
    readonly text?: string;
    readonly tags?: readonly string[];
    readonly after?: string;
    readonly before?: string;
    readonly metadata?: Readonly<Record<string, string>>;
    readonly superseded?: boolean;
  };
  readonly spaces?: readonly string[] | '*';
  readonly limit?: number;
  readonly min_confidence?: number;
}

export interface RecallHit extends WireMemory {
  readonly score: number;
  readonly stated_confidence?: number;
  readonly parts?: Readonly<Record<string, number>>;
}

export interface RecallAnswer {
  readonly memories: readonly RecallHit[];
  readonly confidence: number;
  readonly partial: boolean;
  readonly missing: readonly {
    readonly partition: number;
    readonly space?: string;
    readonly node?: string;
    readonly reason: string;
  }[];
  readonly penalty: number;
  readonly coverage: number;
  readonly took_ms: number;
  readonly rerank_skipped?: string;
  readonly asked?: readonly {
    readonly node: string;
    readonly partitions: number;
    readonly after_ms: number;
    readonly took_ms?: number;
  }[];
  readonly patterns?: readonly { readonly label: string; readonly memories: readonly WireMemory[] }[];
}

/** Partitions whose spaces could not be listed. */
export interface MissingSpaces {
  readonly partitions: readonly number[];
  readonly node?: string;
  readonly reason: string;
}

export interface PatternList {
  readonly patterns: readonly {
    readonly label: string;
    readonly sources: readonly string[];
    readonly first: string;
    readonly last: string;
  }[];
}

export interface SpaceList {
  readonly spaces: readonly SpaceSummary[];
  readonly partial: boolean;
  readonly missing: readonly MissingSpaces[];
}

/** Which nodes have the replicas of each space. */
export interface PlacedSpaces {
  readonly spaces: readonly { readonly space_id: string; readonly partition: number }[];
}

export interface SpaceSummary {
  readonly space: string;
  readonly memories: number;
  readonly forgotten: number;
  readonly bytes: number;
  readonly dimension?: number;
  readonly policy: { readonly ack?: string; readonly partition_policy?: string; readonly ttl?: string };
  readonly primary: string;
  readonly replicas: readonly string[];
}

export interface ClusterMember {
  readonly id: string;
  readonly state: 'alive' | 'suspect' | 'dead' | 'left';
  readonly roster?: 'active' | 'draining' | 'decommissioning' | 'removed';
  readonly self: boolean;
  readonly minority_mode?: boolean;
  readonly incompatible?: boolean;
  readonly keys?: readonly string[];
  readonly address?: string;
  readonly http?: string;
  readonly grpc?: string;
  readonly version?: string;
  readonly epoch: number;
  readonly incarnation: number;
  readonly changed_at: string;
}

export interface ClusterMembers {
  readonly mode: 'single' | 'distributed';
  readonly cluster?: string;
  readonly members: readonly ClusterMember[];
}

export interface ClusterInitialized {
  readonly cluster: string;
  readonly cluster_id: string;
  readonly created: boolean;
}

export interface ClusterHealth {
  readonly mode: 'single' | 'distributed';
  readonly cluster?: string;
  readonly cluster_id?: string;
  readonly state?: 'forming' | 'joined';
  readonly waiting_for?: string;
  readonly status: 'healthy' | 'degraded' | 'critical';
  /** Absent in the answers of af5a3e8. */
  readonly quorum?: boolean;
  /** Absent on a node that runs alone, and in the answers of older nodes. */
  readonly coordinator?: { readonly name: string; readonly problem?: string };
  readonly under_replicated: number;
  readonly format?: { readonly finalized: number; readonly possible: number; readonly held_back_by: readonly string[] };
  readonly total_nodes: number;
  readonly alive_nodes: number;
  readonly suspect_nodes: number;
  readonly nodes: readonly ClusterMember[];
  readonly dead_nodes: number;
}

type WriteMode = 'read_write' | 'provisional' | 'read_only';

/** Whether the network is split, as one node sees it. */
export interface PartitionSplit {
  readonly node: string;
  readonly partitioned: boolean;
  readonly is_majority: boolean;
  readonly coordinator?: ClusterHealth['coordinator'];
  readonly mode: WriteMode;
  readonly minority_mode: boolean;
  readonly unheard_nodes: readonly string[];
  readonly provisional_writes: number;
  readonly partitions: readonly {
    readonly partition: number;
    readonly spaces: readonly string[];
    readonly primary: string;
    readonly mode: WriteMode;
    readonly reason?: 'no_majority' | 'not_leading' | 'no_quorum' | 'primary_unheard';
  }[];
  readonly partitions_total: number;
}

export interface NodeDuties {
  readonly node: string;
  readonly status: 'active' | 'draining' | 'drained' | 'done';
  readonly state: 'active' | 'draining' | 'decommissioning' | 'removed';
  readonly primaries: number;
  readonly copies: number;
  readonly eta_seconds?: number;
  readonly blocked_by: readonly string[];
}

export interface RebalanceStatus {
  readonly state: 'complete' | 'in_progress' | 'paused' | 'stuck';
  readonly partitions_moved: number;
  readonly partitions_remaining: number;
  readonly under_way: number;
  readonly eta_seconds?: number;
  readonly imbalance: number;
  readonly imbalance_planned: number;
  readonly blocked_by: readonly string[];
}

interface PlannedMove {
  readonly partition: number;
  readonly from?: string;
  readonly to: string;
}

export interface RebalancePlan {
  readonly copies: readonly PlannedMove[];
  readonly primaries: readonly PlannedMove[];
  readonly copies_total: number;
  readonly primaries_total: number;
  readonly imbalance: number;
  readonly imbalance_planned: number;
}

export interface DiscoveryHealth {
  readonly status: string;
  readonly endpoints: number;
  readonly sources: readonly {
    readonly source: string;
    readonly state: string;
    readonly total: number;
    readonly reachable: number;
    readonly last_refresh?: string;
    readonly last_error?: string;
  }[];
}

export interface SystemStatus {
  readonly node: string;
  readonly version: string;
  readonly status: 'healthy' | 'degraded' | 'failed' | 'no_quorum';
  readonly reasons: readonly string[];
  /** Absent in the answers of older nodes. */
  readonly warnings?: readonly string[];
  readonly models?: readonly {
    readonly role: string;
    readonly name: string;
    readonly state: string;
    readonly memories_without_vector?: number;
  }[];
  /** Absent in the answers of af5a3e8. */
  readonly durability?: { readonly ack: string; readonly copies: number; readonly copies_wanted: number };
  readonly uptime_ms: number;
  readonly memories: number;
  readonly spaces: number;
  readonly data_bytes: number;
  readonly data_directory: string;
  readonly log: {
    readonly state: string;
    readonly reason?: string;
    readonly segments: number;
    readonly bytes: number;
    readonly durable_lsn: number;
  };
  /** The other nodes, by state. */
  readonly peers: { readonly alive: number; readonly suspect: number; readonly dead: number; readonly left: number };
}

/** What a key may do, and for which spaces. */
export interface KeyRequest {
  readonly name: string;
  readonly roles: readonly string[];
  readonly spaces?: readonly string[];
  readonly expires_in?: string;
}

export interface KeySummary {
  readonly id: string;
  readonly name: string;
  readonly roles: readonly string[];
  readonly spaces: readonly string[];
  readonly created_at: string;
  readonly expires_at?: string;
  readonly state: 'valid' | 'expired';
  readonly rotating_until?: string;
}

export interface NewKey extends KeySummary {
  readonly key: string;
}

export interface KeyList {
  readonly keys: readonly KeySummary[];
}

export interface Audit {
  readonly node: string;
  readonly total: number;
  readonly problem?: string;
  readonly entries: readonly {
    readonly at: string;
    readonly key: string;
    readonly name?: string;
    readonly what: string;
    readonly path?: string;
    readonly space?: string;
    readonly result: string;
    readonly left_out?: number;
  }[];
}

export interface BackupFields {
  readonly snapshot_id: string;
  readonly status: 'running' | 'complete' | 'failed' | 'interrupted';
  readonly description: string;
  readonly started_at: string;
  readonly taken_at?: string;
  readonly bytes: number;
  readonly partitions_done: number;
  readonly partitions: number;
  readonly error?: string;
}

export interface BackupListFields {
  /** The newest first. */
  readonly snapshots: readonly BackupFields[];
}

export interface RestoreFields {
  readonly snapshot_id: string;
  readonly status: 'running' | 'complete';
  readonly parts_done: number;
}
