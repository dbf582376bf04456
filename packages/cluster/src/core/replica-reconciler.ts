import { msBetween, plusMs, type Instant, type NodeId } from '@engram/kernel';
import {
  contentOf,
  followersBehind,
  replicasOf,
  type ClusterMap,
  type MapChange,
  type MapContent,
  type PartitionPlacement,
  type RosterNode,
} from '@engram/placement/core';
import { comparePositions, type AckLevel, type Position } from '@engram/replication/core';
import type { LackOfRoom } from './cluster-messages.js';
import { EmptyPartitions } from './empty-partitions.js';
import { HandoverTimeout } from './handover-timeout.js';
import { hasDeparted, isVacating } from './leaving/leave-marks.js';
import { MoveWatch } from './move-watch.js';

/** What the reconciler needs from the cluster node. */
export interface ReconcilerPorts {
  leads(partition: number): boolean;
  /** Whether a node is alive, with the disk that the roster names, and can write to it. */
  isAlive(node: NodeId): boolean;
  /** Whether a node is on probation. */
  isNewcomer?(node: NodeId): boolean;
  /** Whether a node loses its replica as soon as its absence costs the majority. */
  isDispensable?(node: NodeId): boolean;
  lackOfRoom(node: NodeId): LackOfRoom | undefined;
  /** A number that grows while a node receives its replica of a partition. */
  progressOf(node: NodeId, partition: number): number;
  /** Whether the replica itself was heard from recently, and has all entries of the partition but those in flight. */
  follows(node: NodeId, partition: number): boolean;
  /** Whether the partition has entries that no quorum is known to have. */
  hasUnconfirmed(partition: number): boolean;
  /** Whether no follower is known to have all entries that may have been acknowledged. */
  isOnlyHolder?(partition: number): boolean;
  /** As in `EmptyPartitionPorts`. */
  followersOfEmpty?(partition: number, epoch: number): readonly NodeId[] | undefined;
  /** Whether enough replicas have handed their diverged entries to this provisional primary. */
  hasRecovered(partition: number): boolean;
  /** Whether a follower has diverged entries that only a comparison of the stores can hand over. */
  isStoreAhead(node: NodeId, partition: number): boolean;
  /** Whether a node has returned with another disk than the roster names, and not only for a moment. */
  hasOtherDisk(node: NodeId): boolean;
  storageOf(node: NodeId): string | undefined;
  /** Whether a node takes replicas and primaries: it is neither draining nor decommissioning. */
  isActive(node: NodeId): boolean;
  /** Whether a node is being decommissioned. */
  isDecommissioning(node: NodeId): boolean;
  /** Whether a node that is away has been alive since it was decommissioned, and is not given up yet. */
  mayReturn(node: NodeId): boolean;
  /** Whether a node without a replica of this partition takes one, now or after it is undrained. */
  hasReplacementNode(placement: PartitionPlacement): boolean;
  /** Whether the leases of these previous primaries have expired, so that the map need not name them any more. */
  haveLeasesExpired(deposed: NonNullable<PartitionPlacement['previousPrimaries']>): boolean;
  /** Answered by `confirmed` with the same number. */
  confirm(request: number, partition: number, level: AckLevel): void;
  /** Answered by `fenced`, for each node that can be reached. */
  fence(partition: number, epoch: number, nodes: readonly NodeId[]): void;
}

/** A handover of the primary role to another replica. */
interface Handover {
  readonly epoch: number;
  readonly to: NodeId | undefined;
  readonly until: Instant;
  /** When replicas that have not answered are asked again. The first request may have found no connection. */
  askAgainAt: Instant | undefined;
  /** The replicas, until they are fenced. A fence would cut off the writes in flight, so it waits for those until `askAgainAt`. */
  unfenced: readonly NodeId[] | undefined;
  readonly answers: Map<NodeId, Position>;
}

const askAgainMs = 150;
/**
 * How long a replica that will be removed may still offer its diverged entries. They are offered at every heartbeat.
 */
const partingMs = 2_000;
/** How long a provisional primary waits for the diverged entries of replicas that do not report the end of them. */
const unreportedMs = 30_000;
const busyMapMs = 4_000;
const confirmRetryMs = 1_500;
/** Pause before the next automatic handover of the same partition. A partition accepts no writes during a handover. */
const handoverPauseMs = 1_500;
/**
 * Maximum number of confirmations in flight, and of handovers in progress. A stopping node hands over everything at
 * once: with fewer map changes it is done sooner.
 */
const underWayMax = 64;

const nodeIn = ({ roster }: ClusterMap, node: NodeId): RosterNode | undefined => roster.find(({ id }) => id === node);

/**
 * Maintains the replicas of all partitions of which this node is primary. The set of replicas changes by one at a
 * time. Only the acting primary changes it, after a quorum of the current set has confirmed all entries in the
 * current epoch. The majorities before and after each change therefore share a replica that has every acknowledged
 * entry (Ongaro 2014, section 4.1).
 *
 * ```text
 * {P B A} ─▶ moving A→D: D learns ─▶ learner-ready ─▶ {P B D A} ─▶ confirmed by all ─▶ {P B D}
 * {P B A} ─▶ A returns with an empty disk ─▶ {P B} ─▶ A registers again ─▶ moving →A: A learns ─▶ {P B A}
 * P ─▶ B   writes in flight reach a quorum ─▶ all replicas are fenced, P first ─▶ the most advanced of the others is primary in the next epoch
 * ```
 *
 * If there is one replica too many, the last one in the list is removed, or a failed one if the others need the last
 * one for their majority. A primary that is drained or decommissioned hands over instead. `EmptyPartitions` has a shorter way
 * for partitions that were never written.
 */
export class ReplicaReconciler {
  readonly #self: NodeId;
  readonly #ports: ReconcilerPorts;
  readonly #ready = new Map<number, { readonly epoch: number; readonly node: NodeId; readonly storage: string }>();
  readonly #asked = new Map<
    number,
    {
      readonly partition: number;
      readonly epoch: number;
      readonly level: AckLevel;
      readonly at: Instant;
      readonly isForHandover?: boolean;
    }
  >();
  readonly #confirmed = new Map<number, { readonly epoch: number; readonly level: AckLevel; readonly at: Instant }>();
  readonly #handovers = new Map<number, Handover>();
  /** Partitions in `#handovers` whose next primary is known. */
  readonly #decided = new Set<number>();
  /** When the last handover of each partition was started. */
  readonly #handedOverAt = new Map<number, Instant>();
  readonly #moves = new MoveWatch();
  readonly #timeout = new HandoverTimeout();
  readonly #empty: EmptyPartitions;
  #map: ClusterMap | undefined;
  #nextRequest = -1;
  /** The last map of which this node has asked whether its table leaves anything to do, and the answer. */
  #looked: { readonly map: ClusterMap; readonly isDone: boolean } | undefined;

  constructor(self: NodeId, ports: ReconcilerPorts) {
    this.#self = self;
    this.#ports = ports;
    this.#empty = new EmptyPartitions(self, {
      followersOfEmpty: (partition, epoch) => ports.followersOfEmpty?.(partition, epoch),
      isAlive: (node) => ports.isAlive(node),
      isReceiving: (node) => this.#isReceiving(node),
      takesReplicas: (node) => ports.isActive(node) && this.#takesReplicas(this.#map!, node),
      fenceSelf: (partition, epoch) => ports.fence(partition, epoch, [self]),
      expired: (partition, epoch, now) => this.#timeout.expired(partition, epoch, now),
    });
  }

  get held(): number {
    return Math.max(
      this.#ready.size,
      this.#asked.size,
      this.#confirmed.size,
      this.#handovers.size,
      this.#handedOverAt.size,
      this.#moves.held,
      this.#empty.held,
    );
  }

  isHandingOver(partition: number): boolean {
    return this.#handovers.has(partition) || this.#empty.has(partition);
  }

  get handingOver(): number {
    return this.#handovers.size + this.#empty.held;
  }

  /** Whether the next primary is known for every handover in progress. */
  get isDecided(): boolean {
    return this.#decided.size === this.#handovers.size && this.#empty.areAllFenced;
  }

  /** Must be called for each new map, before replication gets its assignments. */
  mapChanged(map: ClusterMap, changes: readonly MapChange[], now: Instant): void {
    this.#map = map;
    this.#empty.review(map, now);
    const begun = changes.flatMap((change) => (change.kind === 'move-started' ? [change.partition] : []));
    this.#empty.beginMoves(map, begun, plusMs(now, this.#timeout.ms(now)));
  }

  #isReceiving(node: NodeId): boolean {
    const { follows, progressOf } = this.#ports;
    return this.#map!.table.some((_, partition) => progressOf(node, partition) > 0 && follows(node, partition));
  }

  #takesReplicas(map: ClusterMap, node: NodeId): boolean {
    const target = nodeIn(map, node);
    return !this.#ports.lackOfRoom(node) && !isVacating(target) && !hasDeparted(target);
  }

  learnerReady(partition: number, epoch: number, node: NodeId, storage: string): void {
    this.#ready.set(partition, { epoch, node, storage });
  }

  confirmed(request: number, reached: boolean, now: Instant): void {
    const asked = this.#asked.get(request);
    this.#asked.delete(request);
    if (asked && reached) this.#confirmed.set(asked.partition, { epoch: asked.epoch, level: asked.level, at: now });
    if (asked?.isForHandover === true) this.#fence(asked.partition, now);
  }

  /** Starts a handover of the primary role to `to`, or to the most advanced replica. At most 64 hold writes up at once. */
  handOver(map: ClusterMap, partition: number, to: NodeId | undefined, now: Instant): void {
    const until = plusMs(now, this.#timeout.ms(now));
    if (this.#handsOverEmpty(map, partition, to, until)) this.#handedOverAt.set(partition, now);
    else if (this.#handovers.size < underWayMax) this.#beginHandOver(map, partition, to, until, now);
  }

  #handsOverEmpty(map: ClusterMap, partition: number, to: NodeId | undefined, until: Instant): boolean {
    const placement = map.table[partition];
    if (placement?.primary !== this.#self || this.isHandingOver(partition) || !this.#ports.leads(partition))
      return false;
    const heir = to ?? this.#heirsAmong(placement.followers)[0];
    if (heir === undefined || !this.#ports.isAlive(heir) || !this.#ports.follows(heir, partition)) return false;
    return this.#empty.beginHandOver(partition, placement, heir, until);
  }

  /** Hands over every partition of this node, each to its most advanced replica. Is called repeatedly until `until`. */
  handAllOver(map: ClusterMap, until: Instant, now: Instant): void {
    // Nobody can lead without the only voter, and only as their primary can it drop newcomers that have gone by its return.
    const isOnlyVoter = map.voters.length === 1 && map.voters[0]!.id === this.#self;
    for (const [partition, placement] of map.table.entries()) {
      const handover = this.#handovers.get(partition);
      if (handover) this.#askAgain(partition, placement, handover, now);
      else if (!isOnlyVoter || !placement.followers.every((id) => this.#ports.isDispensable?.(id)))
        this.#beginHandOver(map, partition, undefined, until, now);
    }
  }

  #beginHandOver(map: ClusterMap, partition: number, to: NodeId | undefined, until: Instant, now: Instant): void {
    const placement = map.table[partition];
    if (!placement || placement.primary !== this.#self || this.#handovers.has(partition)) return;
    if (
      !placement.followers.some((id) => this.#ports.isAlive(id)) ||
      (to !== undefined && !(placement.followers.includes(to) && this.#ports.follows(to, partition))) ||
      !this.#ports.leads(partition)
    )
      return;
    const epoch = placement.epoch + 1;
    const [askAgainAt, unfenced] = [plusMs(now, askAgainMs), replicasOf(placement)];
    this.#handovers.set(partition, { epoch, to, until, askAgainAt, unfenced, answers: new Map() });
    this.#handedOverAt.set(partition, now);
    if (!this.#ports.hasUnconfirmed(partition)) return this.#fence(partition, now);
    const request = this.#nextRequest--;
    this.#asked.set(request, { partition, epoch: placement.epoch, level: 'quorum', at: now, isForHandover: true });
    this.#ports.confirm(request, partition, 'quorum');
  }

  /** Invariant: a fence cuts off no acknowledged entry, even if the follower that had it has returned with an older disk. */
  #fence(partition: number, now: Instant): void {
    const handover = this.#handovers.get(partition);
    if (handover?.unfenced === undefined || this.#ports.isOnlyHolder?.(partition)) return;
    const { epoch, unfenced } = handover;
    [handover.unfenced, handover.askAgainAt] = [undefined, plusMs(now, askAgainMs)];
    this.#ports.fence(partition, epoch, unfenced);
  }

  /** Hands over the partitions of this node to active nodes, a few at a time. */
  drain(map: ClusterMap, now: Instant): void {
    for (const [partition, { primary, followers: replicas }] of map.table.entries()) {
      if (primary !== this.#self || this.#wasHandedOver(partition, now)) continue;
      const heirs = this.#heirsAmong(replicas);
      // The most advanced follower takes over. Nodes that leave together would pass the role around while the heir is behind.
      const hasRival = replicas.some((id) => isVacating(nodeIn(map, id)) && this.#ports.isAlive(id));
      if (heirs.some((id) => !hasRival || this.#ports.follows(id, partition)))
        this.handOver(map, partition, undefined, now);
    }
  }

  /** The followers that should take over. Newcomers do only if no other can. */
  #heirsAmong(followers: readonly NodeId[]): readonly NodeId[] {
    const able = followers.filter((id) => this.#ports.isActive(id) && this.#ports.isAlive(id));
    const proven = able.filter((id) => !this.#ports.isNewcomer?.(id));
    return proven.length > 0 ? proven : able;
  }

  #wasHandedOver(partition: number, now: Instant): boolean {
    const at = this.#handedOverAt.get(partition);
    return at !== undefined && msBetween(at, now) < this.#timeout.ms(now) + handoverPauseMs;
  }

  /**
   * Records that a replica is fenced. Returns true if this decides the last open handover: one map change serves
   * all.
   */
  fenced(map: ClusterMap, partition: number, epoch: number, node: NodeId, position: Position): boolean {
    this.#timeout.answered(partition, epoch);
    if (node === this.#self && this.#empty.fenced(partition, epoch)) return this.isDecided;
    const handover = this.#handovers.get(partition);
    if (handover?.epoch !== epoch) return false;
    handover.answers.set(node, position);
    if (this.#successor(map.table[partition] as PartitionPlacement, handover) === undefined) return false;
    this.#decided.add(partition);
    return this.isDecided;
  }

  /** The map with all changes that are due. Undefined if there are none. */
  reconcile(map: ClusterMap, now: Instant): MapContent | undefined {
    const unusual = this.#unusualNodes(map);
    if (unusual.length === 0 && this.#isAtRest(map)) return undefined;
    this.#dropStale(map, now);
    let table: PartitionPlacement[] | undefined;
    for (let partition = 0; partition < map.table.length; partition++) {
      const placement = map.table[partition]!;
      if (placement.primary !== this.#self) continue;
      const isUsual = this.#isDone(placement, map) && !placement.followers.some((id) => unusual.includes(id));
      if (isUsual && !this.isHandingOver(partition)) continue;
      const next = this.#next(map, partition, placement, now);
      if (!next) continue;
      table ??= [...map.table];
      table[partition] = { ...next, epoch: placement.epoch + 1 };
    }
    return table && { ...contentOf(map), table };
  }

  #next(
    map: ClusterMap,
    partition: number,
    placement: PartitionPlacement,
    now: Instant,
  ): PartitionPlacement | undefined {
    if (this.#empty.has(partition)) return this.#empty.next(partition);
    const handover = this.#handovers.get(partition);
    if (!handover) return this.#ports.leads(partition) ? this.#step(map, partition, placement, now) : undefined;
    this.#askAgain(partition, placement, handover, now);
    return this.#successor(placement, handover);
  }

  /** The nodes that have a new disk or are leaving. A partition may need a step because of such a follower alone. */
  #unusualNodes({ roster }: ClusterMap): readonly NodeId[] {
    const { hasOtherDisk, isDecommissioning, isDispensable } = this.#ports;
    const isUnusual = (node: RosterNode): boolean =>
      hasOtherDisk(node.id) || isDecommissioning(node.id) || isDispensable?.(node.id) || isVacating(node);
    return roster.filter(isUnusual).map(({ id }) => id);
  }

  /** True if nothing is under way, and the table is as it should be. */
  #isAtRest(map: ClusterMap): boolean {
    if (this.held > 0) return false;
    if (this.#looked?.map !== map) this.#looked = { map, isDone: map.table.every((each) => this.#isDone(each, map)) };
    return this.#looked.isDone;
  }

  #isDone({ primary, followers, moving, provisional }: PartitionPlacement, { policies }: ClusterMap): boolean {
    return primary !== this.#self || (!moving && !provisional && followers.length <= policies.followersWanted);
  }

  #askAgain(partition: number, placement: PartitionPlacement, handover: Handover, now: Instant): void {
    const { epoch, askAgainAt, answers } = handover;
    if (askAgainAt === undefined || now < askAgainAt) return;
    if (handover.unfenced !== undefined) return this.#fence(partition, now);
    handover.askAgainAt = undefined;
    this.#ports.fence(
      partition,
      epoch,
      replicasOf(placement).filter((id) => !answers.has(id)),
    );
  }

  #step(
    map: ClusterMap,
    partition: number,
    placement: PartitionPlacement,
    now: Instant,
  ): PartitionPlacement | undefined {
    const { provisional, ...recovered } = placement;
    if (provisional && this.#ports.hasRecovered(partition)) return recovered;
    const { moving, ...still } = placement;
    const { followers: replicas } = placement;
    const lost = replicas.find((id) => this.#ports.hasOtherDisk(id));
    if (lost !== undefined)
      return this.#removeReplica(
        lost,
        this.#isQuorumThere(placement) ? 'quorum' : 'local',
        0,
        partition,
        placement,
        now,
      );
    // If a majority has failed permanently, no quorum can confirm entries. The primary has all that it acknowledged.
    const abandoned = this.#isQuorumThere(placement) ? undefined : replicas.find((id) => this.#isAbandoned(id));
    if (abandoned !== undefined) return this.#removeReplica(abandoned, 'local', 0, partition, placement, now);
    const leaver = this.#toRemove(map, placement);
    if (leaver !== undefined && this.#regainsMajorityWithout(leaver, partition, placement))
      return this.#removeReplica(leaver, 'replica', 0, partition, placement, now);
    // A vacating node stays until it has offered its diverged entries.
    if (leaver !== undefined)
      return this.#removeReplica(
        leaver,
        replicas.every((id) => this.#ports.isAlive(id)) ? 'all' : 'quorum',
        this.#ports.isAlive(leaver) && !isVacating(nodeIn(map, leaver)) ? partingMs : 0,
        partition,
        placement,
        now,
      );
    if (!moving) return provisional && this.#haveAllOffered(partition, placement, now) ? recovered : undefined;
    const { from, to } = moving;
    if (!this.#takesReplicas(map, to)) return still;
    this.#moves.observe(
      partition,
      placement.epoch,
      to,
      this.#ports.isAlive(to),
      this.#ports.progressOf(to, partition),
      now,
    );
    const ready = this.#ready.get(partition);
    if (ready?.epoch === placement.epoch && ready.node === to && ready.storage === this.#ports.storageOf(to)) {
      // If half of the replicas have failed, no majority can confirm anything until the new replica counts. Every
      // majority of the larger set shares a replica with every majority of the smaller one, so acknowledged entries
      // are safe. The next change waits for a confirmation again.
      if (
        !this.#isConfirmed(
          partition,
          placement,
          2 * this.#there(placement) === replicasOf(placement).length ? 'local' : 'quorum',
          0,
          now,
        )
      )
        return undefined;
      const parts = from !== undefined && replicas.includes(from);
      return {
        ...still,
        followers: [
          ...(from === this.#self ? [to] : []),
          ...replicas.filter((id) => id !== from),
          ...(from === this.#self ? [] : [to]),
          ...(parts ? [from] : []),
        ],
      };
    }
    return this.#moves.isHopeless(partition, now) ? still : undefined;
  }

  /** The follower that is one too many, or that leaves while no node can take its place. */
  #toRemove(map: ClusterMap, placement: PartitionPlacement): NodeId | undefined {
    const { isAlive, isActive, isDecommissioning, hasReplacementNode } = this.#ports;
    const { followers, moving } = placement;
    const keepsMajority = (id: NodeId): boolean =>
      2 * (this.#there(placement) - Number(isAlive(id))) > followers.length;
    const vacating = followers.filter((id) => isVacating(nodeIn(map, id)) && keepsMajority(id));
    const first = vacating.find((id) => !isAlive(id)) ?? vacating.at(-1);
    // A primary that must leave hands over instead.
    if (followers.length > map.policies.followersWanted)
      return first ?? (isActive(this.#self) ? this.#surplus(followers) : undefined);
    if (moving || hasReplacementNode(placement)) return undefined;
    return (isActive(this.#self) ? first : undefined) ?? followers.find(isDecommissioning);
  }

  /**
   * Whether half of the replicas have failed, such as both ends of a move. No quorum can confirm anything then. But the others
   * are a majority without one of the failed, so it is enough that such a majority has every entry.
   */
  #regainsMajorityWithout(gone: NodeId, partition: number, { followers }: PartitionPlacement): boolean {
    const { isAlive, follows, progressOf } = this.#ports;
    const live = followers.filter((id) => isAlive(id));
    if (live.length === 0 || followers.length !== 2 * live.length + 1 || live.includes(gone)) return false;
    // The confirmation may have come from any follower, also from the one that goes.
    const furthest = Math.max(...followers.map((id) => progressOf(id, partition)));
    const complete = followers.filter((id) => id !== gone && progressOf(id, partition) === furthest);
    const isCurrent = (id: NodeId): boolean =>
      follows(id, partition) && progressOf(id, partition) >= progressOf(gone, partition);
    return live.every(isCurrent) && complete.length >= live.length;
  }

  /** A node that is only restarting may have the only other copy of an acknowledged entry. */
  #isAbandoned(node: NodeId): boolean {
    const { isDecommissioning, isAlive, lackOfRoom, mayReturn, isDispensable } = this.#ports;
    if (isDispensable?.(node)) return !isAlive(node);
    return isDecommissioning(node) && !isAlive(node) && !lackOfRoom(node) && !mayReturn(node);
  }

  /** The placement without one of the replicas, once all entries were confirmed at `level` at least `agoMs` ago. */
  #removeReplica(
    gone: NodeId,
    level: AckLevel,
    agoMs: number,
    partition: number,
    placement: PartitionPlacement,
    now: Instant,
  ): PartitionPlacement | undefined {
    if (!this.#isConfirmed(partition, placement, level, agoMs, now)) return undefined;
    return {
      ...placement,
      followers: placement.followers.filter((id) => id !== gone),
      ...this.#moving(placement.moving, gone),
    };
  }

  /**
   * Whether all replicas are alive and have had the time to offer diverged entries. Those of an earlier release do not report the
   * end of them, and neither do replicas that were added after the promotion.
   */
  #haveAllOffered(partition: number, placement: PartitionPlacement, now: Instant): boolean {
    if (placement.followers.every((id) => this.#ports.isAlive(id) && !this.#ports.isStoreAhead(id, partition)))
      return this.#isConfirmed(partition, placement, 'all', unreportedMs, now);
    this.#confirmed.delete(partition);
    return false;
  }

  /** The last replica in the list, or a failed one if the live replicas without the last one would be no majority. */
  #surplus(replicas: readonly NodeId[]): NodeId | undefined {
    const last = replicas.at(-1);
    const left = 1 + replicas.filter((id) => id !== last && this.#ports.isAlive(id)).length;
    return 2 * left > replicas.length ? last : (replicas.findLast((id) => !this.#ports.isAlive(id)) ?? last);
  }

  #isQuorumThere(placement: PartitionPlacement): boolean {
    return 2 * this.#there(placement) > replicasOf(placement).length;
  }

  /** The number of live replicas, this one included. */
  #there({ followers: replicas }: PartitionPlacement): number {
    return 1 + replicas.filter((id) => this.#ports.isAlive(id)).length;
  }

  /** Removes a former replica from the `moving` mark. */
  #moving(
    moving: PartitionPlacement['moving'],
    gone: NodeId,
  ): { readonly moving?: NonNullable<PartitionPlacement['moving']> } {
    return moving?.from === gone ? { moving: { from: undefined, to: moving.to } } : {};
  }

  /** Whether all entries were confirmed at `level` in this epoch at least `agoMs` ago. If not, requests it. */
  #isConfirmed(
    partition: number,
    { epoch }: PartitionPlacement,
    level: AckLevel,
    agoMs: number,
    now: Instant,
  ): boolean {
    const confirmed = this.#confirmed.get(partition);
    if (confirmed?.epoch === epoch && (confirmed.level === level || confirmed.level === 'all'))
      return msBetween(confirmed.at, now) >= agoMs;
    const isAsked = [...this.#asked.values()].some(
      (asked) => asked.partition === partition && asked.epoch === epoch && asked.level === level,
    );
    if (isAsked || this.#asked.size >= underWayMax) return false;
    const request = this.#nextRequest--;
    this.#asked.set(request, { partition, epoch, level, at: now });
    this.#ports.confirm(request, partition, level);
    return false;
  }

  /**
   * The placement with the new primary, once enough replicas are fenced. As in a failover, that is a majority
   * without the old primary, or one replica that has every entry of the old primary.
   */
  #successor(placement: PartitionPlacement, { epoch, to, answers }: Handover): PartitionPlacement | undefined {
    const own = answers.get(this.#self);
    if (!own || epoch !== placement.epoch + 1) return undefined;
    const copies = replicasOf(placement);
    const others = placement.followers.flatMap((id) => {
      const position = answers.get(id);
      return position && this.#ports.isAlive(id) ? [{ id, position }] : [];
    });
    const furthest = others.reduce<Position | undefined>(
      (most, { position }) => (most && comparePositions(most, position) >= 0 ? most : position),
      undefined,
    );
    if (!furthest || (2 * others.length <= copies.length && comparePositions(furthest, own) < 0)) return undefined;
    // Wait for all live replicas until one of them has every entry. Any suitable replica with every entry can then
    // become primary.
    const heirs = to === undefined ? this.#heirsAmong(placement.followers) : [to];
    const isWanted = (id: NodeId): boolean => heirs.includes(id);
    const isAwaited = placement.followers.some((id) => isWanted(id) && this.#ports.isAlive(id) && !answers.has(id));
    const able = others.filter(({ position }) => comparePositions(position, furthest) === 0).map(({ id }) => id);
    const wanted = able.find(isWanted);
    const isComplete =
      others.length === placement.followers.length ||
      (comparePositions(furthest, own) >= 0 && (wanted !== undefined || !isAwaited));
    const primary = wanted ?? able[0];
    if (!isComplete || primary === undefined) return undefined;
    const { previousPrimaries: deposed, ...rest } = placement;
    return {
      ...rest,
      primary,
      followers: followersBehind(primary, placement),
      ...(deposed && !this.#ports.haveLeasesExpired(deposed) && { previousPrimaries: deposed }),
    };
  }

  /** Drops state of earlier epochs, and requests that took too long. */
  #dropStale(map: ClusterMap, now: Instant): void {
    const isPast = (partition: number, epoch: number): boolean =>
      map.table[partition]?.epoch !== epoch || map.table[partition]?.primary !== this.#self;
    for (const [partition, { epoch }] of this.#ready) if (isPast(partition, epoch)) this.#ready.delete(partition);
    for (const [partition, { epoch }] of this.#confirmed)
      if (isPast(partition, epoch)) this.#confirmed.delete(partition);
    this.#moves.dropStale(isPast);
    this.#empty.review(map, now);
    for (const [partition, { epoch, until }] of this.#handovers) {
      // While nodes vacate, the map is busy. To give up a decided handover would take another change of it.
      const waitsForMap = this.#decided.has(partition) && map.roster.some(isVacating);
      if (!isPast(partition, epoch - 1) && now < plusMs(until, waitsForMap ? busyMapMs : 0)) continue;
      if (!isPast(partition, epoch - 1)) this.#timeout.expired(partition, epoch, now);
      this.#handovers.delete(partition);
      this.#decided.delete(partition);
    }
    for (const partition of this.#handedOverAt.keys())
      if (!this.#wasHandedOver(partition, now)) this.#handedOverAt.delete(partition);
    for (const [request, { at }] of this.#asked) if (msBetween(at, now) > confirmRetryMs) this.#asked.delete(request);
  }
}
