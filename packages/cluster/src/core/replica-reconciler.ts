import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import { contentOf, replicasOf } from '@engram/placement/internal/core';
import type { ClusterMap, MapChange, MapContent, PartitionPlacement, RosterNode } from '@engram/placement';
import type { AckLevel } from '@engram/replication/core';
import type { LackOfRoom } from './cluster-messages.js';
import { Confirmations } from './confirmations.js';
import { EmptyPartitions } from './empty-partitions.js';
import { HandoverTimeout } from './handover-timeout.js';
import { Handovers, type HandoverPorts } from './handovers.js';
import { hasDeparted, isVacating } from './leaving/leave-marks.js';
import { MoveWatch } from './move-watch.js';

/** What the reconciler needs from the cluster node. */
export interface ReconcilerPorts extends HandoverPorts {
  lackOfRoom(node: NodeId): LackOfRoom | undefined;
  /** Whether replication has heard nothing from a node for long, although membership may. @default false */
  isSilent?(node: NodeId): boolean;
  /** A number that grows while a node receives its replica of a partition. */
  progressOf(node: NodeId, partition: number): number;
  /** As in `EmptyPartitionPorts`. */
  followersOfEmpty?(partition: number, epoch: number): readonly NodeId[] | undefined;
  /** Whether enough replicas have handed their diverged entries to this provisional primary. */
  hasRecovered(partition: number): boolean;
  /** Whether a follower has diverged entries that only a comparison of the stores can hand over. */
  isStoreAhead(node: NodeId, partition: number): boolean;
  /** Whether a node has returned with another disk than the roster names, and not only for a moment. */
  hasOtherDisk(node: NodeId): boolean;
  storageOf(node: NodeId): string | undefined;
  /** Whether a node is being decommissioned. */
  isDecommissioning(node: NodeId): boolean;
  /** Whether a node that is away has been alive since it was decommissioned, and is not given up yet. */
  mayReturn(node: NodeId): boolean;
  /** Whether a node without a replica of this partition takes one, now or after it is undrained. */
  hasReplacementNode(placement: PartitionPlacement): boolean;
  /** Answered by `confirmed` with the same number. */
  confirm(request: number, partition: number, level: AckLevel): void;
}

/**
 * How long a replica that will be removed may still offer its diverged entries. They are offered at every heartbeat.
 */
const partingMs = 2_000;
/** How long a provisional primary waits for the diverged entries of replicas that do not report the end of them. */
const unreportedMs = 30_000;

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
 * ```
 *
 * If there is one replica too many, the last one in the list is removed, or a failed one if the others need the last
 * one for their majority. A primary that is drained or decommissioned hands over instead, through `Handovers`.
 * `EmptyPartitions` has a shorter way for partitions that were never written.
 */
export class ReplicaReconciler {
  readonly handovers: Handovers;
  readonly #self: NodeId;
  readonly #ports: ReconcilerPorts;
  readonly #ready = new Map<number, { readonly epoch: number; readonly node: NodeId; readonly storage: string }>();
  readonly #confirmations: Confirmations;
  readonly #moves = new MoveWatch();
  readonly #timeout = new HandoverTimeout();
  readonly #empty: EmptyPartitions;
  /** The last map of which this node has asked whether its table leaves anything to do, and the answer. */
  #looked: { readonly map: ClusterMap; readonly isDone: boolean } | undefined;

  constructor(self: NodeId, ports: ReconcilerPorts) {
    this.#self = self;
    this.#ports = ports;
    this.#confirmations = new Confirmations((request, partition, level) => ports.confirm(request, partition, level));
    this.#empty = new EmptyPartitions(self, {
      followersOfEmpty: (partition, epoch) => ports.followersOfEmpty?.(partition, epoch),
      isAlive: (node) => ports.isAlive(node),
      isReceiving: (map, node) => this.#isReceiving(map, node),
      takesReplicas: (map, node) => ports.isActive(node) && this.#takesReplicas(map, node),
      fenceSelf: (partition, epoch) => ports.fence(partition, epoch, [self]),
      expired: (partition, epoch, now) => this.#timeout.expired(partition, epoch, now),
    });
    const shared = { confirmations: this.#confirmations, empty: this.#empty, timeout: this.#timeout };
    this.handovers = new Handovers(self, ports, shared);
  }

  get held(): number {
    return Math.max(this.#ready.size, this.#confirmations.held, this.handovers.held, this.#moves.held);
  }

  /** Must be called for each new map, before replication gets its assignments. */
  mapChanged(map: ClusterMap, changes: readonly MapChange[], now: Instant): void {
    this.#empty.review(map, now);
    const begun = changes.flatMap((change) => (change.kind === 'move-started' ? [change.partition] : []));
    this.#empty.beginMoves(map, begun, plusMs(now, this.#timeout.ms(now)));
  }

  #isReceiving({ table }: ClusterMap, node: NodeId): boolean {
    const { follows, progressOf } = this.#ports;
    return table.some((_, partition) => progressOf(node, partition) > 0 && follows(node, partition));
  }

  #takesReplicas(map: ClusterMap, node: NodeId): boolean {
    const target = nodeIn(map, node);
    return !this.#ports.lackOfRoom(node) && !isVacating(target) && !hasDeparted(target);
  }

  learnerReady(partition: number, epoch: number, node: NodeId, storage: string): void {
    this.#ready.set(partition, { epoch, node, storage });
  }

  confirmed(request: number, reached: boolean, now: Instant): void {
    const awaitedBy = this.#confirmations.answered(request, reached, now);
    if (awaitedBy !== undefined) this.handovers.fence(awaitedBy, now);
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
      if (isUsual && !this.handovers.has(partition)) continue;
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
    if (this.handovers.has(partition)) return this.handovers.next(partition, placement, now);
    return this.#ports.leads(partition) ? this.#step(map, partition, placement, now) : undefined;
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
        replicas.every((id) => this.#ports.isAlive(id) && !this.#ports.isSilent?.(id)) ? 'all' : 'quorum',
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
      const level = 2 * this.#there(placement) === replicasOf(placement).length ? 'local' : 'quorum';
      if (!this.#confirmations.ensure({ partition, epoch: placement.epoch, level }, 0, now)) return undefined;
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
    if (!this.#confirmations.ensure({ partition, epoch: placement.epoch, level }, agoMs, now)) return undefined;
    return {
      ...placement,
      followers: placement.followers.filter((id) => id !== gone),
      ...this.#moving(placement.moving, gone),
    };
  }

  /**
   * Whether all replicas are alive and have had the time to offer diverged entries. Replicas that were added after the
   * promotion do not report the end of them.
   */
  #haveAllOffered(partition: number, placement: PartitionPlacement, now: Instant): boolean {
    if (placement.followers.every((id) => this.#ports.isAlive(id) && !this.#ports.isStoreAhead(id, partition)))
      return this.#confirmations.ensure({ partition, epoch: placement.epoch, level: 'all' }, unreportedMs, now);
    this.#confirmations.forget(partition);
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

  /** Drops state of earlier epochs, and requests that took too long. */
  #dropStale(map: ClusterMap, now: Instant): void {
    const isPast = (partition: number, epoch: number): boolean =>
      map.table[partition]?.epoch !== epoch || map.table[partition]?.primary !== this.#self;
    for (const [partition, { epoch }] of this.#ready) if (isPast(partition, epoch)) this.#ready.delete(partition);
    this.#confirmations.dropStale(isPast, now);
    this.#moves.dropStale(isPast);
    this.handovers.dropStale(map, isPast, now);
  }
}
