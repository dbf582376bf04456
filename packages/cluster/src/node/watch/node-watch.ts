import type { Clock, Instant, Log, NodeId } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement';
import { replicasOf } from '@engram/placement/internal/core';
import type { SwimMetrics } from '@engram/swim';
import { countsIn } from '../admin/placement-view.js';
import { Advice } from '../advice/advice.js';
import type { NodeEvents } from '../node-events.js';
import { partitionsShortOf, partitionsWithoutMajority } from '../replicas/replica-count.js';
import { logHasFailed } from '../replicas/room-watch.js';
import type { ReplicatingNode } from '../replicating-node.js';
import { CallWatch, type CallMetrics } from './call-watch.js';
import { ObstacleWatch, type ObstacleFacts } from './obstacle-watch.js';
import { RedundancyWatch, type Redundancy } from './redundancy-watch.js';

/** The state of a node at one moment, and its counters since its start. Later releases may add fields. */
export interface NodeMetrics {
  /**
   * Whether calls through this node are served. It is false until `ready()` resolves, during a leave, after a failure, and while
   * the node has lacked a majority, a primary or its lease for longer than a failover takes.
   */
  readonly isReady: boolean;
  readonly hasFailed: boolean;
  /** Whether a majority of the voters has answered within the last seconds. */
  readonly hasQuorum: boolean;
  /** Numbers of partitions. All are 0 until the node knows the map of its cluster. */
  readonly partitions: {
    readonly total: number;
    /** Those whose primary is this node. */
    readonly primary: number;
    /** Those of which this node has a replica, as the primary or as a follower. */
    readonly replica: number;
    /** Those of the whole cluster with fewer replicas that can write than its policy asks for. */
    readonly underReplicated: number;
    /** Those in `lostMajority`, and those that lack a majority because nodes cannot write. */
    readonly withoutMajority: number;
  };
  readonly redundancy: Redundancy;
  readonly replication: {
    /** The entries of this primary that its slowest follower lacks. */
    readonly lagEntries: number;
    /** The age of the oldest entry that a follower lacks. */
    readonly lagSeconds: number;
    /** The entries of this primary that no quorum has yet. */
    readonly unshippedEntries: number;
    readonly entriesShipped: number;
    readonly entriesReceived: number;
    readonly snapshotsSent: number;
    readonly snapshotsReceived: number;
  };
  /** By method, such as `append` or `value.change`. A method appears with its first call. */
  readonly calls: Readonly<Record<string, CallMetrics>>;
  readonly swim: SwimMetrics;
}

const badDiskReason = (error: string | undefined): string =>
  `a write to the disk of this node has failed; check the disk, then restart the node${error ? ` (${error})` : ''}`;

/** Tells a program how its node is: through metrics, the event `failed`, and warnings of a lost majority. */
export class NodeWatch {
  readonly calls: CallWatch;
  readonly advice: Advice;
  /** The way back from a lost majority, as the warning names it. */
  recovery = 'run `engram cluster recover`';
  readonly #node: ReplicatingNode;
  readonly #events: NodeEvents;
  readonly #redundancy: RedundancyWatch;
  readonly #obstacles: ObstacleWatch;
  readonly #counts = countsIn({
    isAlive: (node) => this.#isAlive(node),
    whyCannotWrite: (node) => this.#node.driver.whyCannotWrite(node),
  });
  #wasFailed = false;

  constructor(node: ReplicatingNode, events: NodeEvents, clock: Clock, advice = new Advice(), log?: Log) {
    this.#redundancy = new RedundancyWatch(log ?? { warn: () => undefined });
    this.#obstacles = new ObstacleWatch(() => this.#obstacleFacts(clock.now()));
    this.advice = advice;
    this.calls = new CallWatch(node.id, clock, advice);
    this.#node = node;
    this.#events = events;
    node.peers.observe({ onCheck: () => this.#check() });
  }

  metrics(): NodeMetrics {
    const { id, driver, peers } = this.#node;
    const [map, status, counters] = [driver.map(), driver.replication(), driver.core?.replicationCounters()];
    const [table, followers] = [map?.table ?? [], status?.peers ?? []];
    return {
      isReady: this.#isReady,
      hasFailed: this.#failure !== undefined,
      hasQuorum: driver.hasQuorum(),
      partitions: {
        total: table.length,
        primary: table.filter(({ primary }) => primary === id).length,
        replica: table.filter((placement) => replicasOf(placement).includes(id)).length,
        underReplicated: map ? partitionsShortOf(map, this.#counts).length : 0,
        withoutMajority: this.#withoutMajority(map),
      },
      redundancy: this.#redundancy.of(map, this.#counts),
      replication: {
        lagEntries: Math.max(0, ...followers.map(({ entries }) => entries)),
        lagSeconds: Math.max(0, ...followers.map(({ seconds }) => seconds)),
        unshippedEntries: status?.unshippedEntries ?? 0,
        entriesShipped: counters?.entriesShipped ?? 0,
        entriesReceived: counters?.entriesReceived ?? 0,
        snapshotsSent: counters?.snapshotsSent ?? 0,
        snapshotsReceived: counters?.snapshotsReceived ?? 0,
      },
      calls: this.calls.metrics(),
      swim: peers.swim.metrics(),
    };
  }

  /** Emits `failed` if the node has failed since the last call. */
  checkFailure(): void {
    const [reason, wasFailed] = [this.#failure, this.#wasFailed];
    this.#wasFailed = reason !== undefined;
    if (reason !== undefined && !wasFailed) this.#events.emit('failed', { reason: this.advice.text(reason) });
  }

  get #isReady(): boolean {
    const { driver, failure, isClosing, waitsFor } = this.#node;
    const isGoing = isClosing || driver.core?.leaves.isPlanned === true;
    return waitsFor === undefined && (failure ?? this.#failure) === undefined && !isGoing && !this.#obstacles.isBlocked;
  }

  #obstacleFacts(now: Instant): ObstacleFacts {
    const { driver } = this.#node;
    const { core } = driver;
    return {
      map: driver.map(),
      hasQuorum: driver.hasQuorum(),
      // The locks of `openCluster` are keys of the store.
      lacksLeaseForLocks: core !== undefined && !core.hasNamedMembers && !core.holdsLease(now),
      distrustsDisk: core !== undefined && core.disk.state !== 'ok',
      // Calls to a node succeed without its metadata, which a closed port of membership withholds.
      counts: (node) => core?.isAlive(node) === true && core.hears(node, now) && !driver.whyCannotWrite(node),
      canCall: (node) => driver.problemWith(node) === undefined,
    };
  }

  /** A removal is asked for, and so no failure. */
  get #failure(): string | undefined {
    const { driver, membership } = this.#node;
    const hasBadDisk = driver.lackOfRoom?.reason === logHasFailed || driver.hasLostVote;
    return driver.failure ?? membership.failure ?? (hasBadDisk ? badDiskReason(driver.logError) : undefined);
  }

  #check(): void {
    this.checkFailure();
    const { driver, membership, failure, isClosing } = this.#node;
    // A node that has only heard of a cluster waits for its map, and may be all that is left of it.
    const isJoining = (): boolean =>
      membership.formation().state === 'forming' && driver.recovery.clusterId() !== undefined;
    if ((driver.core === undefined && !isJoining()) || failure !== undefined || isClosing) return;
    const map = driver.map();
    const lacksVoters = driver.coordinator.name === 'builtin' && (map === undefined || !driver.hasQuorum());
    const isAlive = (node: NodeId): boolean => this.#isAlive(node);
    driver.majority.check({ map, lacksVoters, isAlive, missed: map ? [] : this.#missed() }, this.recovery);
    if (map) this.#obstacles.check();
    if (map && driver.hasQuorum()) this.#redundancy.check(map, isAlive);
  }

  /** The votes may have moved to any node since this one last voted. */
  #missed(): readonly NodeId[] {
    const { driver, peers } = this.#node;
    const { all, reachable } = peers.swim.members;
    const known = new Set([
      ...(driver.core?.vote?.state.value.roster ?? []).map(({ id }) => id),
      ...all.map(({ name }) => name),
    ]);
    return [...known].filter((id) => !reachable.some(({ name }) => name === id));
  }

  /** A silent node may be back in a moment, so `MajorityWatch` waits. A node that says it cannot write leaves no doubt. */
  #withoutMajority(map: ClusterMap | undefined): number {
    const { driver } = this.#node;
    if (map?.roster.some(({ id }) => driver.whyCannotWrite(id) !== undefined))
      return partitionsWithoutMajority(map, this.#counts).length;
    return driver.majority.lost?.partitions.length ?? 0;
  }

  /** A leaving node counts until it has gone. */
  #isAlive(node: NodeId): boolean {
    const { id, driver } = this.#node;
    return node === id ? driver.hasKnownDisk : driver.isAlive(node);
  }
}
