/**
 * Which process may hold a directory of `openCluster`, and with which settings. Any of its processes may come first, so the
 * directory records what must not depend on that.
 */

/** What a directory records. Every field may be unknown. */
export interface DirectorySettings {
  /** Whether other machines expect its node. */
  readonly hasPeers?: boolean | undefined;
  /** Whether its cluster has further members. */
  readonly hasOthers?: boolean | undefined;
  readonly partitions?: number | undefined;
  readonly zone?: string | undefined;
  readonly storeBytesMax?: number | undefined;
  /** Whether the user has set the bound. Otherwise it is the largest default of any holder. */
  readonly isBoundSet?: boolean | undefined;
}

/** A process that would hold a directory. */
export interface Candidate extends Pick<DirectorySettings, 'zone' | 'storeBytesMax'> {
  /** `self` if it is its only peer. */
  readonly peers: 'none' | 'self' | 'others';
  /** A command such as `dump` ends soon, and leaves none of its settings behind. */
  readonly isCommand: boolean;
  readonly partitions: number;
}

/** What a node knows of its cluster, from its disk or from others. */
export interface KnownCluster {
  readonly hasOthers: boolean;
  readonly partitions: number;
}

/** The settings with which the node runs. */
export interface HolderSettings extends Pick<Candidate, 'partitions' | 'zone'> {
  readonly storeBytesMax: number;
}

const [restartMsMin, restartMsMax] = [250, 8_000];
/** A node that has run this long has overcome the cause of earlier failures. */
const healthyMs = 30_000;

/** Without peers, a process would keep a member from its cluster, or found another cluster in its place. */
export function mayHold({ hasPeers, hasOthers }: DirectorySettings, { peers, isCommand }: Candidate): boolean {
  return peers !== 'none' || !(hasOthers || (hasPeers && !isCommand));
}

/** @param fittingBytes The default bound for the memory of the candidate. */
export function holderSettings(
  recorded: DirectorySettings,
  candidate: Candidate,
  fittingBytes: number,
): HolderSettings {
  const { storeBytesMax = fittingBytes, isBoundSet } = recorded;
  return {
    partitions: recorded.partitions ?? candidate.partitions,
    zone: candidate.zone ?? recorded.zone,
    storeBytesMax: candidate.storeBytesMax ?? (isBoundSet ? storeBytesMax : Math.max(storeBytesMax, fittingBytes)),
  };
}

/** What the directory records while this holder's node runs. */
export function settingsToRecord(
  recorded: DirectorySettings,
  holder: Candidate,
  { zone, storeBytesMax }: HolderSettings,
  cluster: KnownCluster | undefined,
): DirectorySettings {
  if (holder.isCommand) return { ...recorded, ...cluster };
  // A store of one machine can go back to being one until a second node has joined it.
  const isExpected = holder.peers === 'self' || (holder.peers === 'others' && cluster?.hasOthers !== false);
  return {
    ...recorded,
    ...cluster,
    hasPeers: recorded.hasPeers || isExpected,
    zone,
    storeBytesMax,
    isBoundSet: recorded.isBoundSet || holder.storeBytesMax !== undefined,
  };
}

/**
 * What one process remembers of its directory.
 *
 * Invariant: it starts no node in a directory other than the one that it was last connected to. That would continue silently with
 * an empty store, or open a copy that somebody is still making.
 */
export class Tenancy {
  isLost = false;
  #nodeId: string | undefined;
  #pauseMs = 0;
  #restartAtMs = -Infinity;

  /** @param nodeId The id in the directory: empty if it has none, and undefined if it cannot be read. */
  isReplacedBy(nodeId: string | undefined): boolean {
    return this.#nodeId !== undefined && nodeId !== undefined && nodeId !== this.#nodeId;
  }

  connected(nodeId: string | undefined): void {
    this.#nodeId = nodeId || (this.isLost ? undefined : this.#nodeId);
    this.isLost = false;
  }

  /** The pause lets a process take over that does not have the problem of this one. */
  failed(startedAtMs: number, nowMs: number): void {
    const doubledMs = nowMs - startedAtMs < healthyMs ? 2 * this.#pauseMs : 0;
    this.#pauseMs = Math.min(Math.max(restartMsMin, doubledMs), restartMsMax);
    this.#restartAtMs = nowMs + this.#pauseMs;
  }

  /** What to do when no node listens at the directory. */
  decide(recorded: DirectorySettings, candidate: Candidate, nowMs: number): 'hold' | 'lost' | 'lacks-peers' | 'pause' {
    if (this.isLost) return 'lost';
    if (!mayHold(recorded, candidate)) return 'lacks-peers';
    return nowMs < this.#restartAtMs ? 'pause' : 'hold';
  }
}
