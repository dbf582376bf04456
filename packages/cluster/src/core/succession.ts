import { msBetween, type Instant, type NodeId } from '@engram/kernel';
import { isPlausibleNext } from '@engram/kernel/internal/core';
import { replicasOf } from '@engram/placement/internal/core';
import type { ClusterMap, MapContent } from '@engram/placement';
import type { ClusterCoreOptions } from './cluster-options.js';
import { Failovers } from './failovers.js';
import { FencedEpochs } from './fenced-epochs.js';
import type { TableBatches } from './leaving/table-batches.js';
import type { LocalReplicas, ReplicaFinding, ReplicaPorts } from './local-replicas.js';
import type { MapWriter } from './map-writer.js';
import { ReplicaReconciler } from './replica-reconciler.js';
import { Unheard, unheardMs, type Silence } from './unheard.js';

interface SuccessionPorts extends ReplicaPorts {
  readonly replicas: LocalReplicas;
  readonly writer: Pick<MapWriter, 'changeForFailover'>;
  readonly batches: Pick<TableBatches, 'submit'>;
}

/** This node's part in giving a partition its next primary, epoch or replica, by a hand-over or by a failover. */
export class Succession {
  readonly failovers: Failovers;
  readonly reconciler: ReplicaReconciler;
  readonly #fencedEpochs = new FencedEpochs();
  readonly #unheard: Unheard;
  readonly #isExternal: boolean;
  readonly #ports: SuccessionPorts;
  /** The nodes that take no new connection from this one, and since when. */
  #closedSince: ReadonlyMap<NodeId, Instant> = new Map();

  constructor({ lostMs, isExternal }: Required<ClusterCoreOptions>, ports: SuccessionPorts) {
    const { id, outbox, coordinator, lease, neighbours, room, signs, replicas, writer } = ports;
    this.#ports = ports;
    this.#isExternal = isExternal;
    this.#unheard = new Unheard(id);
    this.failovers = new Failovers({
      inquire: (to, request, now) => coordinator.askLease(to, request, now),
      fence: (copy, partition, epoch, now) => {
        // A follower whose disk is no better is no successor for this node: it would hand the partition back.
        const isUnfit = room.cannotWrite(copy) || (this.hasSlowDisk(copy) && !room.cannotWrite(id));
        if (isUnfit && ports.map()?.table[partition]?.primary === id) return;
        replicas.handle({ kind: 'fence-replicas', partition, epoch, nodes: [copy] }, now);
      },
      change: (expectedVersion, content, then, now) => writer.changeForFailover(expectedVersion, content, then, now),
      isSettled: (deposed, now) => lease.haveExpired(deposed, now),
      notice: (level, what, details) => outbox.report(level, what, details),
    });
    this.reconciler = new ReplicaReconciler(id, {
      leads: (partition) => !room.cannotWrite(id) && replicas.isCurrentPrimary(partition, ports.now()),
      isAlive: (node) =>
        room.canWrite(node) && neighbours.isCountedOn(node) && !(neighbours.isDispensable(node) && signs.has(node)),
      isNewcomer: (node) => neighbours.isNewcomer(node),
      isRetiring: (node) => neighbours.isRetiring(node),
      isDispensable: (node) => neighbours.isDispensable(node),
      lackOfRoom: (node) => room.lackOf(node),
      isSilent: (node) => replicas.core?.isSilent(node, unheardMs, ports.now()) === true,
      progressOf: (node, partition) => replicas.core?.progressOf(partition, node) ?? 0,
      follows: (node, partition) =>
        replicas.core?.hasFollower(partition, node) === true &&
        !signs.declines(node) &&
        !room.cannotWrite(node) &&
        !this.#closedSince.has(node) &&
        !replicas.core.unheardFor(unheardMs, ports.now()).has(node),
      isStoreAhead: (node, partition) => replicas.core?.isStoreAhead(partition, node) === true,
      hasUnconfirmed: (partition) => replicas.core?.hasUnconfirmed(partition) === true,
      isOnlyHolder: (partition) => replicas.core?.isOnlyHolder(partition) === true,
      followersOfEmpty: (partition, epoch) =>
        room.cannotWrite(id) || !room.mayChange(ports.map()!)
          ? undefined
          : replicas.core?.followersOfEmpty(partition, epoch),
      hasRecovered: (partition) => replicas.core?.hasRecovered(partition) === true,
      hasOtherDisk: (node) => neighbours.hasOtherDisk(node, ports.now()),
      storageOf: (node) => neighbours.storages.get(node),
      isActive: (node) => neighbours.isActive(node) && !signs.declines(node),
      isDecommissioning: (node) => neighbours.isLeavingForGood(node),
      mayReturn: (node) => neighbours.mayReturn(node, lostMs, ports.now()),
      // The controller moves nothing to a node without a lease, and membership may need 30 s to suspect it.
      hasReplacementNode: (placement) =>
        neighbours.hasHeirBeside(
          replicasOf(placement),
          (node) => this.canStore(node) && !(neighbours.isNewcomer(node) && signs.isCutOff(node)),
        ),
      haveLeasesExpired: (deposed) => lease.haveExpired(deposed, ports.now()),
      confirm: (request, partition, level) =>
        replicas.handle({ kind: 'confirm', request, partition, level }, ports.now()),
      fence: (partition, epoch, nodes) =>
        replicas.handle({ kind: 'fence-replicas', partition, epoch, nodes }, ports.now()),
    });
  }

  sizes(): Record<'fencedByEpoch' | 'takeovers' | 'unheard' | 'keeper', number> {
    return {
      fencedByEpoch: this.#fencedEpochs.held,
      takeovers: this.failovers.held,
      unheard: this.#unheard.held,
      keeper: this.reconciler.held,
    };
  }

  /** Whether a node may get another replica. */
  canStore(node: NodeId): boolean {
    return !this.#ports.signs.declines(node) && this.#ports.room.lackOf(node) === undefined;
  }

  hasSlowDisk(node: NodeId): boolean {
    const { id, replicas, neighbours } = this.#ports;
    return node === id ? replicas.disk.condition.state === 'slow' : neighbours.hasSlowDisk(node);
  }

  /** Whether a partition of this primary is fenced, and takes no writes until the map has changed. */
  get holdsWrites(): boolean {
    return this.reconciler.handovers.underWay > 0 || this.#fencedEpochs.held > 0;
  }

  /** The next change that the partitions of this primary need. */
  changeAsPrimary(map: ClusterMap, now: Instant): MapContent | undefined {
    return (
      this.#fencedEpochs.reopen(map, this.#ports.id, (partition) => this.reconciler.handovers.has(partition)) ??
      this.#ports.batches.submit(map, this.reconciler.reconcile(map, now), now)
    );
  }

  /** Has the primary of a partition hand it over, whether that is this node or another. */
  handOver(map: ClusterMap, partition: number, from: NodeId, to: NodeId | undefined, now: Instant): void {
    if (from === this.#ports.id) this.reconciler.handovers.handOver(map, partition, to, now);
    else this.#ports.outbox.send(from, { kind: 'hand-over', partition, to });
  }

  /** The partitions that this primary gives up because of its disk, while it keeps its lease. */
  toAbdicate(map: ClusterMap, now: Instant): ReadonlySet<number> {
    const { id, replicas, room, lease } = this.#ports;
    const slow = replicas.disk.toHandOver;
    if (slow.length === 0 || room.cannotWrite(id))
      return new Set([...room.toHandOver(map)].filter((partition) => !replicas.isRefilling(partition)));
    const mayGiveUp = room.mayChange(map) && lease.isHeld(now);
    return new Set(mayGiveUp ? slow : []);
  }

  /** Starts the failover of partitions whose primary is alive, but unreachable for most of their replicas. */
  relieve(map: ClusterMap, now: Instant): void {
    const { id: self, neighbours, outbox } = this.#ports;
    const silence = this.#silence(map, now);
    if (silence.size === 0 || !this.#unheard.isDue(now)) return;
    for (const { id } of map.roster)
      if (id !== self && !silence.has(id) && neighbours.isAlive(id))
        outbox.send(id, { kind: 'unheard', nodes: [...silence.keys()] });
    for (const [primary, partitions] of this.#unheard.orphans(map, silence))
      this.failovers.relieve(primary, partitions, map, now);
  }

  /** A primary that takes no connections counts as silent, because requests cannot be forwarded to it. */
  #silence({ table }: ClusterMap, now: Instant): Silence {
    const { replicas, neighbours } = this.#ports;
    const silence = new Map(replicas.core?.unheardFor(unheardMs, now));
    for (const [node, since] of this.#closedSince) {
      const isPrimary = table.some(({ primary }) => primary === node);
      if (isPrimary) silence.set(node, Math.max(silence.get(node) ?? 0, msBetween(since, now)));
    }
    // A node that nobody reaches loses the lease that voters grant. An external engine may still hear it.
    return new Map([...silence].filter(([id]) => this.#isExternal || neighbours.isAlive(id)));
  }

  portsClosed(nodes: readonly NodeId[], now: Instant): void {
    this.#closedSince = new Map(nodes.map((node) => [node, this.#closedSince.get(node) ?? now]));
  }

  /** Another node receives nothing from these nodes. */
  toldOfSilence(from: NodeId, nodes: readonly NodeId[], now: Instant): void {
    if (this.#ports.neighbours.storages.has(from)) this.#unheard.told(from, nodes, now);
  }

  found(finding: ReplicaFinding, now: Instant): void {
    const { replicas, ticks } = this.#ports;
    switch (finding.kind) {
      case 'replica-fenced':
        return this.#fenced(finding, now);
      case 'fenced-by-epoch':
        return this.#fencedBy(finding, now);
      case 'cannot-be-primary':
        if (finding.reason === 'promised-higher' && !this.reconciler.handovers.has(finding.partition))
          this.#fencedEpochs.add(finding.partition, finding.promised);
        return;
      case 'learner-ready': {
        const { partition, node, storage } = finding;
        this.reconciler.learnerReady(partition, replicas.core?.partition(partition)?.epoch ?? 0, node, storage);
        return ticks.dueAt(now);
      }
      case 'acknowledged':
      case 'indeterminate':
      case 'refused':
        this.reconciler.confirmed(finding.request, finding.kind === 'acknowledged', now);
        return ticks.dueAt(now);
    }
  }

  #fenced(
    { partition, epoch, node, granted, position }: Extract<ReplicaFinding, { kind: 'replica-fenced' }>,
    now: Instant,
  ): void {
    if (!granted) return;
    this.failovers.fenced(partition, epoch, node, position, now);
    if (this.reconciler.handovers.fenced(this.#ports.map()!, partition, epoch, node, position))
      this.#ports.ticks.dueAt(now);
  }

  /** A replica has promised a higher epoch than the one of this primary. */
  #fencedBy(
    { partition, promised, epoch, by }: Extract<ReplicaFinding, { kind: 'fenced-by-epoch' }>,
    now: Instant,
  ): void {
    if (isPlausibleNext(promised, epoch)) return this.#fencedEpochs.add(partition, promised);
    this.#ports.refused.add(by, `the promise of epoch ${promised} for partition ${partition}, after ${epoch}`, now);
    const placement = this.#ports.map()?.table[partition];
    if (placement) this.#fencedEpochs.addImplausible(partition, epoch, by, replicasOf(placement));
  }
}
