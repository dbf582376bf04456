import {
  assert,
  isPlausibleNext,
  msBetween,
  unreachable,
  wake,
  type ClusterId,
  type Core,
  type Instant,
  type NodeId,
  type Random,
  type Wake,
} from '@engram/kernel';
import {
  clusterMapOf,
  replicasOf,
  LeaseHolder,
  mapChanges,
  type Accepted,
  type ClusterMap,
  type MapContent,
  type RegisterState,
  type Voter,
} from '@engram/placement/core';
import {
  ReplicationCore,
  type Checksum,
  type PartitionStatus,
  type ReplicaProgress,
  type ReplicationEffect,
  type ReplicationEvent,
  type ReplicationStatus,
  type CountersSnapshot,
  type Lsn,
  type SessionToken,
} from '@engram/replication/core';
import type { ClusterEffect, ClusterEvent, LackOfRoom, NodeInfo } from './cluster-messages.js';
import { controlProblem, decodeControl, type ControlMessage } from './control-codec.js';
import { NodeDirectory } from './node-directory.js';
import { BuiltInCoordinator } from './built-in-coordinator.js';
import type { Coordinator, CoordinatorPorts } from './coordinator.js';
import { currentEvent, currentReplicationInput } from './deprecated-events.js';
import { ExternalCoordinator, type ExternalProblem } from './external-coordinator.js';
import { AdminCommandQueue } from './admin-command-queue.js';
import { isRemoved, withoutDecommissioned, type AdminCommand, type AdminAnswer } from './admin-commands.js';
import { earlyShippingFormat, formatStatus, newestFormat, type FormatStatus } from './cluster-formats.js';
import { withNodeRegistered } from './controller.js';
import { Assignments } from './assignments.js';
import { ReplicaReconciler } from './replica-reconciler.js';
import { FailureSigns } from './failure-signs.js';
import { Failovers } from './failovers.js';
import { MapSource, saysMore } from './map-source.js';
import { describeClaim, RefusedClaims } from './refused-claims.js';
import { isRoutine, isRoutineMessage, Ticks } from './rest.js';
import { Unheard, unheardMs } from './unheard.js';
import { resolveCoreOptions, type ClusterCoreOptions, type ClusterCoreStart } from './cluster-options.js';
import { Outbox } from './outbox.js';
import { firstMap } from './first-map.js';
import { FencedEpochs } from './fenced-epochs.js';
import { NodeLease } from './node-lease.js';
import { MapWriter } from './map-writer.js';
import { SteppingDown } from './stepping-down.js';
import { DiskWatch, type DiskCondition } from './disk-watch.js';
import { TableBatches } from './leaving/table-batches.js';
import { Leaves } from './leaving/leaves.js';
import { ControllerDuties } from './controller-duties.js';
import { AdminDispatcher } from './admin-dispatcher.js';
import { MoveTargets, type StalledTarget } from './move-targets.js';
import { queryEpoch, RestartCheck } from './restart-check.js';
import { RoomDirectory } from './room-directory.js';
import { Turns } from './turns/turns.js';

/** Replicas on a node that has sent nothing for this long do not count as live. */
const silentPeerMs = 5_000;

/**
 * One node of a cluster. It connects the register, leases, failover and replication. Formation runs before it, and
 * membership runs next to it. Both only send events to it.
 *
 * ```text
 * joined ──▶ bootstrap the register, or ask other nodes for the map ──▶ register in its roster
 * map ─────▶ leases (which node may act)    ─▶ replication: lease
 *      ────▶ assignments (replicas, primary) ─▶ replication: assignments-changed
 * members ─▶ a primary has failed ──▶ failover ──▶ fence replicas ──▶ change the map
 * ```
 */
export class ClusterCore implements Core<ClusterEvent, ClusterEffect> {
  /** Time of the event that is being handled. */
  #now: Instant;
  readonly #id: NodeId;
  readonly #storageId: string;
  readonly #random: Random;
  readonly #checksum: Checksum;
  readonly #options: Required<ClusterCoreOptions>;
  readonly #start: ClusterCoreStart;
  readonly #coordinator: Coordinator;
  /** The same one, if it is an engine outside of the cluster. */
  readonly #external: ExternalCoordinator | undefined;
  readonly #lease: NodeLease;
  #replication: ReplicationCore | undefined;
  #card: NodeInfo;
  readonly #outbox = new Outbox();

  #clusterId: ClusterId | undefined;
  #founds = false;
  readonly #neighbours: NodeDirectory;
  readonly #room: RoomDirectory;
  readonly #targets: MoveTargets;
  #state: RegisterState<MapContent> | undefined;
  #map: ClusterMap | undefined;
  /** Maps below this version belong to a register that a recovery has replaced. */
  #firstVersion = 0;
  readonly #ticks: Ticks;
  readonly #hasUnsent: (() => boolean) | undefined;
  readonly #steppingDown: SteppingDown;
  readonly #disk: DiskWatch;
  readonly #batches: TableBatches;
  readonly #leaves: Leaves;
  readonly #assignments: Assignments;
  readonly #restart: RestartCheck;
  readonly #fencedEpochs = new FencedEpochs();
  readonly #failovers: Failovers;
  readonly #reconciler: ReplicaReconciler;
  readonly #commands: AdminCommandQueue;
  readonly #admin: AdminDispatcher;
  readonly #unheard: Unheard;
  readonly #source: MapSource;
  readonly #signs: FailureSigns;
  readonly #refused = new RefusedClaims(this.#outbox);
  #isRemoved = false;
  #hasLostVote = false;
  readonly #duties: ControllerDuties;
  readonly #writer: MapWriter;
  readonly #turns: Turns;

  constructor(random: Random, checksum: Checksum, start: ClusterCoreStart, options: ClusterCoreOptions) {
    this.#options = resolveCoreOptions(options);
    this.#now = start.now;
    this.#id = start.card.id;
    this.#storageId = start.card.storageId;
    this.#card = start.card;
    this.#random = random;
    this.#checksum = checksum;
    this.#start = start;
    const ports: CoordinatorPorts = {
      persist: (bytes) => this.#outbox.push({ kind: 'persist-vote', bytes }),
      leaseAnswered: (from, reply, now) => this.#leaseAnswered(from, reply, now),
      distrusted: (from, claim, now) => this.#refused.add(from, claim, now),
    };
    const self = { id: this.#id, storageId: this.#storageId };
    const { isExternal, lease } = this.#options;
    this.#external = isExternal
      ? new ExternalCoordinator(self, start.acceptor, lease, random.fork('register'), {
          ...ports,
          ask: (request, what) => this.#outbox.push({ kind: 'ask-external', request, what }),
          learn: (state, now) => this.#learn(state, now),
          clusterId: () => this.#clusterId,
        })
      : undefined;
    this.#coordinator =
      this.#external ??
      new BuiltInCoordinator(
        {
          now: start.now,
          self,
          acceptor: start.acceptor,
          fresh: start.fresh,
          tokensAbove: options.founding.tokensAbove,
        },
        lease,
        random.fork('register'),
        {
          ...ports,
          send: (to, message) => this.#outbox.send(to, message),
          knows: (voter) => this.#neighbours.knows(voter),
          isRunning: (node) => this.#neighbours.isRunning(node),
          members: () => this.#neighbours.cards,
          isDiskFull: () => this.#room.cannotWrite(this.#id),
          heardOfVersion: (from, version, now) => this.#source.heardOfVersion(from, version, now),
        },
      );
    this.#ticks = new Ticks(this.#options.tickMs, start.now);
    this.#neighbours = new NodeDirectory(start.card, () => this.#steppingDown.isLeaving, start.now);
    this.#room = new RoomDirectory(this.#id, (node) => this.#neighbours.isAlive(node));
    this.#targets = new MoveTargets(this.#neighbours, this.#room);
    const holder = new LeaseHolder(this.#id, lease, random.fork('lease').below(2 ** 31));
    if (start.minorityMode === true) void holder.handle({ kind: 'declined' }, start.now);
    this.#lease = new NodeLease(holder, {
      id: this.#id,
      coordinator: this.#coordinator,
      neighbours: this.#neighbours,
      outbox: this.#outbox,
      mapOutdated: (version, now) => this.#source.outdatedBy(version, now),
      validUntil: (validUntil, now) => this.#replicate({ kind: 'lease', validUntil }, now),
    });
    this.#restart = new RestartCheck({
      id: this.#id,
      outbox: this.#outbox,
      replica: (partition) => this.partition(partition),
      streamTo: (node) => this.#replication?.streamTo(node),
      ask: (node, partition) =>
        this.#replicate({ kind: 'fence-replicas', partition, epoch: queryEpoch, nodes: [node] }, this.#now),
      isGivenUp: (node) =>
        this.#neighbours.hasOtherDisk(node, this.#now) ||
        (this.#neighbours.isLeavingForGood(node) && !this.#neighbours.mayReturn(node, this.#options.lostMs, this.#now)),
      hasFailed: (node) => this.#neighbours.isLost(node, this.#now),
      canLead: (node) => !this.#room.cannotWrite(node) && !this.#signs.declines(node),
      suspendVote: () => this.#coordinator.suspendVote?.(this.#now) ?? [],
      setStale: (partition, isStale) => this.#replication?.setStale(partition, isStale),
      hasRoomForEpoch: (map) => !this.#room.cannotWrite(this.#id) && this.#room.mayChange(map),
    });
    this.#assignments = new Assignments(this.#id, {
      isUnconfirmed: (partition) => this.#restart.holds(partition),
      storages: () => this.#neighbours.storages,
      hasReplica: (partition) => this.#replication?.partition(partition) !== undefined,
      haveLeasesExpired: (deposed, now) => this.#lease.haveExpired(deposed, now),
      assign: (entries, now) => this.#replicate({ kind: 'assignments-changed', entries }, now),
    });
    this.#writer = new MapWriter(random, {
      id: this.#id,
      coordinator: this.#coordinator,
      outbox: this.#outbox,
      map: () => this.#map as ClusterMap,
      learn: (state, now) => this.#learn(state, now),
      askVoters: (now) => this.#source.askVoters(now),
      isUrgent: () => this.#steppingDown.isHandingOver,
      ticks: this.#ticks,
    });
    this.#failovers = new Failovers({
      inquire: (to, request, now) => this.#coordinator.askLease(to, request, now),
      fence: (copy, partition, epoch, now) => {
        // A follower whose disk is no better is no successor for this node: it would hand the partition back.
        const isUnfit = this.#room.cannotWrite(copy) || (this.#hasSlowDisk(copy) && !this.#room.cannotWrite(this.#id));
        if (isUnfit && this.#map?.table[partition]?.primary === this.#id) return;
        this.#replicate({ kind: 'fence-replicas', partition, epoch, nodes: [copy] }, now);
      },
      change: (expectedVersion, content, then, now) =>
        this.#writer.changeForFailover(expectedVersion, content, then, now),
      isSettled: (deposed, now) => this.#lease.haveExpired(deposed, now),
      notice: (level, what, details) => this.#outbox.report(level, what, details),
    });
    const canStore = (node: NodeId): boolean => !this.#signs.declines(node) && this.#room.lackOf(node) === undefined;
    this.#reconciler = new ReplicaReconciler(this.#id, {
      leads: (partition) => !this.#room.cannotWrite(this.#id) && this.#isCurrentPrimary(partition, this.#now),
      isAlive: (node) => this.#room.canWrite(node) && this.#neighbours.isCountedOn(node),
      lackOfRoom: (node) => this.#room.lackOf(node),
      progressOf: (node, partition) => this.#replication?.progressOf(partition, node) ?? 0,
      follows: (node, partition) =>
        this.#replication?.hasFollower(partition, node) === true &&
        !this.#signs.declines(node) &&
        !this.#room.cannotWrite(node) &&
        !this.#replication.unheardFor(unheardMs, this.#now).has(node),
      isStoreAhead: (node, partition) => this.isStoreAhead(partition, node),
      hasUnconfirmed: (partition) => this.#replication?.hasUnconfirmed(partition) === true,
      hasRecovered: (partition) => this.#replication?.hasRecovered(partition) === true,
      hasOtherDisk: (node) => this.#neighbours.hasOtherDisk(node, this.#now),
      storageOf: (node) => this.#neighbours.storages.get(node),
      isActive: (node) => this.#neighbours.isActive(node) && !this.#signs.declines(node),
      isDecommissioning: (node) => this.#neighbours.isLeavingForGood(node),
      mayReturn: (node) => this.#neighbours.mayReturn(node, this.#options.lostMs, this.#now),
      hasReplacementNode: (placement) => this.#neighbours.hasHeirBeside(replicasOf(placement), canStore),
      haveLeasesExpired: (deposed) => this.#lease.haveExpired(deposed, this.#now),
      confirm: (request, partition, level) =>
        this.#replicate({ kind: 'confirm', request, partition, level }, this.#now),
      fence: (partition, epoch, nodes) =>
        this.#replicate({ kind: 'fence-replicas', partition, epoch, nodes }, this.#now),
    });
    this.#hasUnsent = start.hasUnsent;
    this.#steppingDown = new SteppingDown(start.minorityMode === true, {
      lease: this.#lease,
      reconciler: this.#reconciler,
      writer: this.#writer,
      outbox: this.#outbox,
      ticks: this.#ticks,
    });
    this.#disk = new DiskWatch({
      id: this.#id,
      outbox: this.#outbox,
      canLead: (node) => this.#room.canWrite(node),
      syncMsOf: (node) => this.#neighbours.syncMsOf(node),
    });
    this.#leaves = new Leaves(this.#options.absentNodes, start.fresh, {
      id: this.#id,
      neighbours: this.#neighbours,
      hasLost: (node) => this.#replication?.hasLost(node) === true,
      canStore,
      isChangingMap: () => this.#writer.isChanging,
      holdsLease: (now) => this.#lease.isHeld(now),
      hasTimedOut: (node) => this.#replication?.hasTimedOut(node) === true,
      hasDiskTrouble: (map) => this.#room.cannotWrite(this.#id) || this.#hasLostVote || !this.#room.mayChange(map),
      ping: (node) => this.#outbox.send(node, { kind: 'map-request', epoch: 0 }),
      areVotersSettled: () => this.#state?.previousVoters === undefined,
      hasUnsent: (now) => this.#hasWritesToPassOn(now),
      isInCharge: (map) => this.#duties.isInCharge(map),
    });
    this.#unheard = new Unheard(this.#id);
    this.#source = new MapSource(
      {
        coordinator: this.#coordinator,
        known: () => this.#state,
        clusterId: () => this.#clusterId,
        isRemoved: () => this.#isRemoved,
        areVotersGone: (now) => this.#neighbours.areVotersGone(now),
        others: () => this.#neighbours.others,
        send: (to, message) => this.#outbox.send(to, message),
        learn: (state, now) => this.#learn(state, now),
        distrust: (from, claim, now) => this.#refused.add(from, claim, now),
        notice: (what, details) => this.#outbox.report('warn', what, details),
      },
      random,
    );
    this.#signs = new FailureSigns({
      id: this.#id,
      coordinator: this.#coordinator,
      neighbours: this.#neighbours,
      holdsLease: (now) => this.#lease.isHeld(now),
      cannotWrite: (node) => this.#room.cannotWrite(node),
      hasLost: (node) => this.#replication?.hasLost(node) === true,
    });
    this.#batches = new TableBatches({
      id: this.#id,
      collector: (map) => (this.#neighbours.lacksLeaveMarks ? undefined : this.#duties.controllerOf(map)),
      isAlive: (node) => this.#neighbours.isAlive(node),
      send: (to, value) => this.#outbox.send(to, { kind: 'table-steps', state: { ...this.#state!, value } }),
    });
    this.#duties = new ControllerDuties(this.#options, {
      batches: this.#batches,
      id: this.#id,
      neighbours: this.#neighbours,
      signs: this.#signs,
      room: this.#room,
      targets: this.#targets,
      failovers: this.#failovers,
      writer: this.#writer,
      mayGetVote: (node) => this.#leaves.mayGetVote(node),
      isSilent: (node, now) => this.#leaves.isSilent(node, now),
      hasSlowDisk: (node) => this.#hasSlowDisk(node),
      handOver: (map, partition, from, to, now) => this.#handOver(map, partition, from, to, now),
    });
    this.#turns = new Turns(random.fork('turns'), lease, {
      id: this.#id,
      coordinator: this.#coordinator,
      lease: this.#lease,
      neighbours: this.#neighbours,
      writer: this.#writer,
      outbox: this.#outbox,
      ticks: this.#ticks,
      hasLost: (node) => this.#replication?.hasLost(node) === true,
    });
    const answer = (request: number, answer: AdminAnswer): void =>
      this.#outbox.push({ kind: 'admin-answered', request, answer });
    this.#commands = new AdminCommandQueue(answer);
    this.#admin = new AdminDispatcher(this.#options.formats, {
      queue: this.#commands,
      coordinator: this.#coordinator,
      isAlive: (node) => this.#neighbours.isAlive(node),
      declines: (node) => this.#signs.declines(node) || this.#room.cannotWrite(node),
      newestFormatOf: (node) => this.#newestFormatOf(node),
      handOver: (map, partition, from, to, now) => this.#handOver(map, partition, from, to, now),
      planMoves: (now) => this.#askForPlan(now),
      learn: (state, now) => this.#learn(state, now),
      answer,
      ticks: this.#ticks,
    });
  }

  /** The node and the disk that this core runs on. */
  get card(): NodeInfo {
    return this.#card;
  }
  /** The newest chosen map that this node knows. */
  get map(): ClusterMap | undefined {
    return this.#map;
  }
  /** The state of the register that contains `map`. @internal */
  get chosen(): RegisterState<MapContent> | undefined {
    return this.#state;
  }
  /** The last vote of this node. @internal */
  get vote(): Accepted<MapContent> | undefined {
    return this.#coordinator.vote;
  }
  get clusterId(): ClusterId | undefined {
    return this.#clusterId;
  }
  /** Whether a majority of the voters grants this node a lease at `now`. */
  holdsLease(now: Instant): boolean {
    return this.#lease.isHeld(now);
  }
  /** Whether a majority of the voters has answered this node lately, whether or not it holds a lease. */
  hearsMajority(now: Instant): boolean {
    return this.#lease.hearsMajority(now);
  }
  /** Whether a node was heard from within `ms`. Membership answers for a node that shares no partition with this one. */
  hasHeard(node: NodeId, ms: number, now: Instant): boolean {
    const silentMs = this.#replication?.silentForMs(node, now);
    return silentMs === undefined ? this.#neighbours.isAlive(node) : silentMs < ms;
  }
  /** The current controller, as this node sees it. */
  get controller(): NodeId | undefined {
    return this.#map && this.#duties.controllerOf(this.#map);
  }
  /** The format that the cluster writes, and what could be finalized. Undefined without a map. */
  get formats(): FormatStatus | undefined {
    return this.#map && formatStatus(this.#map, (id) => this.#newestFormatOf(id));
  }
  /** How many impossible claims of other nodes were refused. */
  get claimsRefused(): number {
    return this.#refused.count;
  }
  /** The version of the map on the disk of a voter that has missed the last change. 0 if it never voted. @internal */
  get staleVote(): number | undefined {
    return this.#coordinator.staleVote;
  }
  /** Whether a node is alive, with the disk that the map names. */
  isAlive(node: NodeId): boolean {
    return this.#neighbours.isAlive(node);
  }
  /** Whether replication hears from a node, or has no reason to. Membership may reach a node on another port. */
  hears(node: NodeId, now: Instant): boolean {
    return this.#replication?.isSilent(node, silentPeerMs, now) !== true;
  }
  /** Why a live node has no room, as it says. Undefined while it has. */
  lackOfRoomOf(node: NodeId): LackOfRoom | undefined {
    return this.#room.lackOf(node);
  }
  /** Whether this node is primary of a partition, cannot write, and is about to have a successor. */
  mustHandOver(partition: number): boolean {
    const placement = this.#map?.table[partition];
    return placement !== undefined && this.#room.mustHandOver(this.#map as ClusterMap, placement);
  }
  /** The nodes to which moves were given up, and none has succeeded since. */
  stalledTargets(now: Instant): ReadonlyMap<NodeId, StalledTarget> {
    return this.#targets.stalled(now);
  }
  /** What this node knows about its own disk. @internal */
  get disk(): DiskCondition {
    return this.#disk.condition;
  }
  /** Whether this node was decommissioned. It has no duties left and can be stopped. */
  get isRemoved(): boolean {
    return this.#isRemoved;
  }
  /** How far this node and others have got with leaving. @internal */
  get leaves(): Pick<Leaves, 'outcome' | 'awaited' | 'yields'> {
    return this.#leaves;
  }
  /** @deprecated Use `leaves`. @internal */
  get isFindingStandIns(): boolean {
    return this.#leaves.isPlanned && this.#leaves.outcome === undefined;
  }
  /** Why this node cannot use the map in the external engine. Undefined if it can, and while the engine does not answer. */
  get externalProblem(): ExternalProblem | undefined {
    return this.#external?.problem;
  }
  /** Whether this node votes no more until it restarts, because a failed write left the vote on its disk unknown. */
  get hasLostVote(): boolean {
    return this.#hasLostVote;
  }
  /** State of one partition on this node. Undefined if the node knows nothing about the partition. */
  partition(partition: number): PartitionStatus | undefined {
    return this.#replication?.partition(partition);
  }
  /** Whether this node has applied the position in a session token. The event `await-position` waits for that. */
  hasApplied(token: SessionToken): boolean {
    return this.#replication?.hasApplied(token) === true;
  }
  /** How far the entries of a partition are known to have got. @internal */
  progress(partition: number): ReplicaProgress | undefined {
    return this.#replication?.progress(partition);
  }
  /** Whether a follower has committed entries that only a comparison can bring to this provisional primary. @internal */
  isStoreAhead(partition: number, node: NodeId): boolean {
    return this.#replication?.isStoreAhead(partition, node) === true;
  }
  /** State of replication on this node. Visits all partitions. */
  replicationStatus(now: Instant): ReplicationStatus | undefined {
    return this.#replication?.status(now);
  }
  /** Counters of replication since the start. */
  replicationCounters(): CountersSnapshot | undefined {
    return this.#replication?.counters();
  }
  /** What a purge and the store ask of the replicas of this node. @internal */
  get replicas(): Pick<ReplicationCore, 'hasData' | 'slowestFollower' | 'primaryIn'> | undefined {
    return this.#replication;
  }
  /** The log positions from which entries are still needed. */
  retainFrom(): { readonly needed: Lsn; readonly mustKeep: Lsn } | undefined {
    return this.#replication?.retainFrom();
  }
  /**
   * Sizes of the collections that this core keeps in addition to replication. Each is bounded by the number of
   * partitions, the roster, or the queue of the register.
   */
  sizes(): Readonly<
    Record<
      'seen' | 'heldBack' | 'fencedByEpoch' | 'takeovers' | 'unheard' | 'keeper' | 'verbs' | 'registerRequests',
      number
    >
  > {
    return {
      seen: this.#neighbours.size,
      heldBack: this.#assignments.held,
      fencedByEpoch: this.#fencedEpochs.held,
      takeovers: this.#failovers.held,
      unheard: this.#unheard.held,
      keeper: this.#reconciler.held,
      verbs: this.#commands.held,
      registerRequests: this.#coordinator.pending,
    };
  }
  /** The records of all replicas. They must be durable before the log is truncated. */
  replicationRecords(): ReturnType<ReplicationCore['records']> {
    return this.#replication?.records() ?? [];
  }

  /** Whether this node accepts writes to the partition at `now`. Call it immediately before the write. */
  acceptsWrites(partition: number, now: Instant): boolean {
    if (this.#steppingDown.refusesWrites || this.#reconciler.isHandingOver(partition)) return false;
    return this.#isCurrentPrimary(partition, now);
  }

  /** Whether a turn of this node is in force at `now`. Call it immediately before each use. */
  hasTurn(name: string, token: number, now: Instant): boolean {
    return this.#turns.has(name, token, now);
  }

  /** Who has a name, as far as this node knows. @internal */
  get turns(): Pick<Turns, 'leaderOf' | 'isBehind'> {
    return this.#turns;
  }

  /** Whether the map still has this process in the queue for any name. */
  get hasClaims(): boolean {
    return this.#turns.hasClaims;
  }

  handle(event: ClusterEvent | Wake, now: Instant): readonly ClusterEffect[] {
    this.#now = now;
    const effects = this.#outbox.open();
    this.#absorb(event, now);
    if (this.#map && this.#restart.advance(this.#map, this.#lease.isHeld(now), now)) this.#ticks.dueAt(now);
    if (!isRoutine(event, effects)) this.#ticks.stir(now);
    if (now >= this.#ticks.next) {
      const before = effects.length;
      const lateMs = msBetween(this.#ticks.next, now);
      this.#ticks.advance(now, () => this.#isAllWell(now));
      this.#tick(lateMs, now);
      if (effects.length > before) this.#ticks.stir(now);
    }
    this.#turns.review(now);
    return effects;
  }

  nextWake(): Instant | undefined {
    let next: Instant | undefined = this.#clusterId === undefined ? undefined : this.#ticks.next;
    for (const at of [
      this.#coordinator.nextWake,
      this.#lease.nextWake,
      this.#replication?.nextWake(),
      this.#failovers.nextWake,
      this.#turns.nextWake,
    ]) {
      if (at !== undefined && (next === undefined || at < next)) next = at;
    }
    return next;
  }

  #absorb(event: ClusterEvent | Wake, now: Instant): void {
    switch (event.kind) {
      case 'wake':
        return this.#wake(now);
      case 'cluster-joined':
        return this.#join(event.clusterId, event.bootstraps, now);
      case 'room-changed':
        this.#room.update(this.#id, event.lack, now);
        if (event.lack) this.#replication?.earlyShipping.liftFences();
        return this.#ticks.dueAt(now);
      case 'members-changed':
        this.#room.updateMembers(event.nodes, now);
        // A change of membership is handled at once, not at the next tick.
        if (this.#neighbours.updateMembers(event.nodes, now)) this.#ticks.dueAt(now);
        return;
      case 'addresses-changed':
        this.#card = { ...this.#card, addresses: event.addresses };
        return;
      case 'control-received':
        return this.#received(event.from, event.bytes, now);
      case 'vote-persisted':
        return this.#coordinator.persisted(now);
      case 'vote-persist-failed':
        if (!this.#coordinator.persistFailed(now)) return;
        this.#hasLostVote = true;
        return this.#outbox.report('warn', 'this node cannot vote on the map any more until it is restarted', {
          reason: event.reason,
        });
      case 'external-answered':
        return this.#external?.answered(event.request, event.answer, now);
      case 'replication':
        return this.#replicate(currentReplicationInput(event.event), now);
      case 'admin-command':
        return this.#commandReceived(event.request, event.verb, now);
      case 'recovery-planned':
        if (!this.#map || this.#map.version < this.#firstVersion) return;
        return this.#writer.changeForFailover(event.state.version - 1, event.state.value, () => undefined, now);
      case 'register-replaced':
        this.#firstVersion = event.firstVersion;
        // A vote that this node has given in the new register must stay.
        if ((this.vote?.state.version ?? 0) < event.firstVersion) this.#coordinator.replaceRegister?.(event.vote, now);
        return;
      case 'slept':
        this.#turns.slept();
        return this.#lease.handle({ kind: 'slept' }, now);
      case 'minority-mode-set':
        return this.#steppingDown.setMinorityMode(event.isOn, now);
      case 'turn-wanted':
        return this.#turns.want(event.name, event.isWanted, event.generation, now, event.leaseMs);
      case 'turn-finished':
        return this.#turns.finished(event.name, event.token, now);
      case 'leave-planned':
        this.#leaves.plan({ permanent: false, timeoutMs: this.#options.lostMs, ...event }, now);
        return this.#ticks.dueAt(now);
      case 'leave':
        this.#commands.abandon();
        return this.#steppingDown.leave(this.#map !== undefined, now);
      default:
        return this.#absorb(currentEvent(event), now);
    }
  }

  #leaseAnswered(from: Voter, reply: Extract<ControlMessage, { kind: 'lease-reply' }>['reply'], now: Instant): void {
    this.#lease.handle({ kind: 'reply-received', from, reply }, now);
    this.#failovers.leaseAnswered(from, reply, now);
    this.#turns.leaseAnswered(from, reply, now);
    if (this.#map) this.#assignments.activateHeldBack(this.#map, now);
  }

  #wake(now: Instant): void {
    this.#coordinator.wake(wake, now);
    if ((this.#lease.nextWake ?? Infinity) <= now) this.#lease.handle(wake, now);
    this.#failovers.wake(now);
    this.#turns.wake(now);
    if (this.#replication && (this.#replication.nextWake() ?? Infinity) <= now)
      this.#perform(this.#replication.handle(wake, now), now);
  }

  // ── Joining ──────────────────────────────────────────────────────────────────────────────────────────────────────

  #join(clusterId: ClusterId, founded: boolean, now: Instant): void {
    assert(this.#clusterId === undefined || this.#clusterId === clusterId, 'a node never changes its cluster', {
      was: this.#clusterId,
      is: clusterId,
    });
    if (this.#clusterId !== undefined) return;
    this.#clusterId = clusterId;
    this.#founds = founded;
    this.#neighbours.joined(now);
    this.#ticks.dueAt(now);
    this.#replication = new ReplicationCore(
      { clusterId, nodeId: this.#id, storageId: this.#storageId },
      this.#random.fork('replication'),
      this.#checksum,
      this.#start.replication,
      { ...this.#options.replication, partitions: this.#options.founding.partitions },
    );
    this.#replication.earlyShipping.policy = { allows: (_, at) => this.#shipsEarly(at), announcesSyncs: true };
  }

  /** It costs a message for each sync, and makes a write indeterminate that a full disk would otherwise refuse. */
  #shipsEarly(now: Instant): boolean {
    if (!this.#disk.isBottleneck(now) || this.#room.lackOf(this.#id)) return false;
    return (this.#map?.format?.number ?? 1) >= earlyShippingFormat;
  }

  /** Whether nothing is under way, and no node has missed the renewal of its lease. */
  #isAllWell(now: Instant): boolean {
    return (
      this.#lease.isHeld(now) &&
      !this.#writer.isChanging &&
      !this.#leaves.isPlanned &&
      this.#disk.condition.state === 'ok' &&
      this.#assignments.held + this.#reconciler.held + this.#commands.held === 0 &&
      this.#map?.roster.every(({ id }) => (this.#coordinator.lastUntil(id) ?? now) >= now) === true
    );
  }

  /** Does everything that has become due through time or through received messages. */
  #tick(lateMs: number, now: Instant): void {
    if (this.#clusterId === undefined) return;
    this.#leaves.watch(this.#map, now);
    if (!this.#map || this.#map.version < this.#firstVersion) {
      if (this.#steppingDown.isLeaving) return;
      const bootstraps = this.#founds && this.#coordinator.mayFound;
      return bootstraps ? this.#bootstrapMap(this.#clusterId, now) : this.#source.askForMap(now);
    }
    const afterRestart = this.#restart.review(this.#map, now);
    this.#assignments.activateHeldBack(this.#map, now);
    this.#steppingDown.setDiskUnfit(this.#disk.watch(this.#map, lateMs, now), now);
    if (this.#steppingDown.isLeaving || this.#steppingDown.isHandingOver)
      return this.#steppingDown.handAllOver(this.#map, now);
    if (!this.#neighbours.isInRoster || this.#neighbours.areVotersGone(now)) this.#source.askOthers(now);
    if (this.#state?.previousVoters !== undefined) this.#source.settleVoters(now);
    if (this.#state && this.#lease.awaitsVoters) this.#lease.ask(this.#state, now);
    const silentAt = this.#signs.update(this.#map, now);
    if (silentAt !== undefined && silentAt < this.#ticks.next) this.#ticks.dueAt(silentAt);
    this.#neighbours.watch(now);
    this.#neighbours.watchLeavers((id) => this.#replication?.silentForMs(id, now), now);
    this.#commands.expire(now);
    const unwritable = this.#toAbdicate(this.#map);
    if (unwritable.size > 0) this.#failovers.abdicate(this.#id, unwritable, this.#map, now);
    if (this.#neighbours.isInRoster && !this.#neighbours.isActive(this.#id)) this.#reconciler.drain(this.#map, now);
    if (this.#leaves.drainsUntil) this.#reconciler.handAllOver(this.#map, this.#leaves.drainsUntil, now);
    if (!this.#writer.isReady(now)) return;
    const asked = this.#turns.awaitsRenewals(now) ? undefined : this.#commands.next(this.#map);
    if (asked) return this.#writer.change(asked, undefined, now, (outcome) => this.#commands.changeFinished(outcome));
    if (!this.#room.mayChange(this.#map)) return;
    this.#source.renewStaleVote(now);
    // A new epoch would end the failover of the partitions that this node cannot write.
    const mayTend = !this.#steppingDown.isInMinorityMode && unwritable.size === 0;
    const mine =
      (this.#leaves.isPlanned || this.#leaves.yields ? undefined : withNodeRegistered(this.#map, this.#card)) ??
      this.#leaves.next(this.#map, now) ??
      (mayTend ? (afterRestart ?? this.#changeAsPrimary(this.#map, now)) : undefined) ??
      this.#leaveRoster(this.#map, now);
    if (mine) return this.#writer.change(mine, undefined, now);
    if (this.#duties.proposeBatch(this.#map, now)) return;
    if (this.#lease.awaitsVoters) return this.#duties.addFirstVoters(this.#map, now);
    // Without a lease this node is unreachable or its log has failed. The other nodes then maintain the map.
    if (!this.#lease.isHeld(now)) return;
    this.#relieve(this.#map, now);
    this.#duties.perform(this.#map, now);
    this.#turns.propose(this.#map, now);
  }

  /** The partitions that this primary gives up because of its disk, while it keeps its lease. */
  #toAbdicate(map: ClusterMap): ReadonlySet<number> {
    const slow = this.#disk.toHandOver;
    if (slow.length === 0 || this.#room.cannotWrite(this.#id)) return this.#room.toHandOver(map);
    // A controller of an earlier release would hand them back.
    const mayGiveUp = this.#neighbours.allKnowSlowDisks && this.#room.mayChange(map) && this.#lease.isHeld(this.#now);
    return new Set(mayGiveUp ? slow : []);
  }

  #hasSlowDisk(node: NodeId): boolean {
    return node === this.#id ? this.#disk.condition.state === 'slow' : this.#neighbours.hasSlowDisk(node);
  }

  /** Starts the failover of partitions whose primary is alive, but unreachable for most of their replicas. */
  #relieve(map: ClusterMap, now: Instant): void {
    // A node that nobody reaches loses the lease that voters grant. An external engine may still hear it.
    const silence = new Map(
      [...(this.#replication?.unheardFor(unheardMs, now) ?? [])].filter(
        ([id]) => this.#external !== undefined || this.#neighbours.isAlive(id),
      ),
    );
    if (silence.size === 0 || !this.#unheard.isDue(now)) return;
    for (const { id } of map.roster)
      if (id !== this.#id && !silence.has(id) && this.#neighbours.isAlive(id))
        this.#outbox.send(id, { kind: 'unheard', nodes: [...silence.keys()] });
    for (const [primary, partitions] of this.#unheard.orphans(map, silence))
      this.#failovers.relieve(primary, partitions, map, now);
  }

  /** The next change that the partitions of this primary need. */
  #changeAsPrimary(map: ClusterMap, now: Instant): MapContent | undefined {
    return (
      this.#fencedEpochs.reopen(map, this.#id, (partition) => this.#reconciler.isHandingOver(partition)) ??
      this.#batches.submit(map, this.#reconciler.reconcile(map, now), now)
    );
  }

  /** The map without this node, once it is decommissioned and the other nodes have all its data. */
  #leaveRoster(map: ClusterMap, now: Instant): MapContent | undefined {
    const removal = withoutDecommissioned(map, (id) => id === this.#id);
    return removal && !this.#hasWritesToPassOn(now) ? removal : undefined;
  }

  #hasWritesToPassOn(now: Instant): boolean {
    const offers = this.#replication?.status(now).partitions.some(({ entriesSetAside }) => entriesSetAside > 0);
    return offers === true || this.#hasUnsent?.() === true;
  }

  /** Has the primary of a partition hand it over, whether that is this node or another. */
  #handOver(map: ClusterMap, partition: number, from: NodeId, to: NodeId | undefined, now: Instant): void {
    if (from === this.#id) this.#reconciler.handOver(map, partition, to, now);
    else this.#outbox.send(from, { kind: 'hand-over', partition, to });
  }

  /** Creates the first map once the expected nodes have published their node info, or after `bootstrapWaitMs`. */
  #bootstrapMap(clusterId: ClusterId, now: Instant): void {
    const { founding, bootstrapWaitMs } = this.#options;
    const cards = [this.#card, ...this.#neighbours.cards];
    const isComplete = cards.length >= founding.expect && cards.length > this.#neighbours.others.length;
    if (!isComplete && !this.#neighbours.hasWaited(bootstrapWaitMs, now)) return;
    const content = firstMap(clusterId, cards, this.#options, {
      id: this.#id,
      newestFormatOf: (id) => this.#newestFormatOf(id),
      hasEntries: (partition) => (this.#replication?.partition(partition)?.position.seq ?? 0) > 0,
    });
    this.#coordinator.found(content, (at) => this.#source.askVoters(at), now);
  }

  #newestFormatOf(id: NodeId): number | undefined {
    return id === this.#id ? newestFormat(this.#options.formats) : this.#neighbours.newestFormatOf(id);
  }

  // ── The map ──────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Applies a state of the register that is known to be chosen. */
  #learn(state: RegisterState<MapContent>, now: Instant): void {
    if (state.version < this.#firstVersion || (this.#state && !saysMore(state, this.#state))) return;
    if (this.#source.isVoterChangePending(state, now)) return;
    if (this.#state?.version === state.version) return this.#votersSettled(state, now);
    const before = this.#map;
    const map = clusterMapOf(state);
    this.#state = state;
    this.#map = map;
    this.#neighbours.updateMap(map);
    this.#leaves.mapChanged(map, before, now);
    if (this.#leaves.isPlanned) this.#ticks.dueAt(now);
    if (!this.#isRemoved && isRemoved(map, this.#id, this.#storageId)) {
      this.#isRemoved = true;
      // The node has no duties left. Further lease requests would only disturb the remaining nodes.
      this.#lease.release(now);
      this.#outbox.report(
        'info',
        'this node has left the cluster: it was decommissioned and can be stopped; with an empty data directory it joins as a new one',
        { node: this.#id },
      );
    }
    this.#coordinator.learned(state, now);
    const changes = before ? mapChanges(before, map) : [];
    this.#batches.mapChanged(map, before, changes);
    this.#outbox.push({ kind: 'map-changed', map, changes });
    for (const node of this.#targets.learned(map, changes, now))
      this.#outbox.report('warn', 'moves to a node made no progress and were abandoned', { node });
    if (!this.#start.fresh) this.#restart.mapChanged(map, this.#neighbours.isInRoster);
    // Assignments come first: a lease granted under this map must not cover partitions of which only the previous map
    // made this node primary.
    this.#assignments.mapChanged(this.#map, before, now);
    const isRoutineTurn = this.#turns.mapChanged(map, now);
    this.#lease.ask(this.#state, now, isRoutineTurn && changes.length === 0);
    this.#assignments.activateHeldBack(this.#map, now);
    this.#failovers.learned(map);
  }

  /** A voter change that this node has applied is settled: only the present voters count from now on. The map is the same. */
  #votersSettled(state: RegisterState<MapContent>, now: Instant): void {
    this.#state = state;
    this.#coordinator.learned(state, now);
    this.#lease.ask(this.#state, now);
  }

  #isCurrentPrimary(partition: number, now: Instant): boolean {
    const placement = this.#map?.table[partition];
    if (placement === undefined || !this.#lease.mayAcknowledge(placement, now)) return false;
    const copy = this.#replication?.partition(partition);
    return copy?.role === 'primary' && copy.epoch === placement.epoch;
  }

  // ── Admin commands ───────────────────────────────────────────────────────────────────────────────────────────────

  #commandReceived(request: number, command: AdminCommand, now: Instant): void {
    const { isLeaving } = this.#steppingDown;
    if (this.#map && this.#neighbours.isInRoster && !isLeaving)
      return this.#admin.dispatch(request, command, this.#map, now);
    const why = this.#isRemoved ? 'was decommissioned' : isLeaving ? 'is stopping' : 'has not joined the cluster yet';
    this.#admin.refuseNotReady(request, `this node ${why}`);
  }

  #askForPlan(now: Instant): void {
    const { controller } = this;
    if (controller === this.#id) this.#planNow(now);
    else if (controller !== undefined) this.#outbox.send(controller, { kind: 'plan-moves' });
  }

  /** Plans moves at once, as if membership had been stable for long. */
  #planNow(now: Instant): void {
    this.#duties.skipWait();
    this.#targets.endBackOffs();
    this.#ticks.dueAt(now);
  }

  // ── Replication ──────────────────────────────────────────────────────────────────────────────────────────────────

  #replicate(event: ReplicationEvent, now: Instant): void {
    if (event.kind === 'log-appended' || event.kind === 'log-append-failed') this.#disk.appendEnded(now);
    // The log accepts nothing until this process restarts, so other nodes must become primary of its partitions.
    if (event.kind === 'log-append-failed' && event.indeterminate) this.#lease.release(now);
    if (this.#replication) return this.#perform(this.#replication.handle(event, now), now);
    // The refusal makes the other node retry soon. Without an answer it would wait for a long time.
    if (event.kind === 'stream-accepted')
      this.#outbox.push({
        kind: 'replication',
        effect: { kind: 'close-stream', stream: event.stream, reason: 'this node belongs to no cluster yet' },
      });
    const asked =
      event.kind === 'appends' ? event.appends : event.kind === 'append' || event.kind === 'confirm' ? [event] : [];
    for (const { request } of asked) {
      this.#outbox.push({
        kind: 'replication',
        effect: { kind: 'refused', request, refusal: { reason: 'not-primary', primary: undefined, epoch: 0 } },
      });
    }
  }

  #fenced(
    { partition, epoch, node, storage, granted, position }: Extract<ReplicationEffect, { kind: 'replica-fenced' }>,
    now: Instant,
  ): void {
    // A disk that the map does not name has none of the earlier promises.
    if (!this.#map || this.#neighbours.storages.get(node) !== storage) return;
    if (epoch === queryEpoch && this.#restart.answered(node, partition, position)) this.#ticks.dueAt(now);
    if (!granted || epoch === queryEpoch) return;
    this.#failovers.fenced(partition, epoch, node, position, now);
    if (this.#reconciler.fenced(this.#map, partition, epoch, node, position)) this.#ticks.dueAt(now);
  }

  /** A replica has promised a higher epoch than the one of this primary. */
  #fencedBy(
    { partition, promised, epoch, by }: Extract<ReplicationEffect, { kind: 'fenced-by-epoch' }>,
    now: Instant,
  ): void {
    if (isPlausibleNext(promised, epoch)) return this.#fencedEpochs.add(partition, promised);
    this.#refused.add(by, `the promise of epoch ${promised} for partition ${partition}, after ${epoch}`, now);
    const placement = this.#map?.table[partition];
    if (placement) this.#fencedEpochs.addImplausible(partition, epoch, by, replicasOf(placement));
  }

  #perform(effects: readonly ReplicationEffect[], now: Instant): void {
    for (const effect of effects) {
      switch (effect.kind) {
        case 'replica-fenced':
          this.#fenced(effect, now);
          break;
        case 'fenced-by-epoch':
          if (effect.hasLostEntries) this.#restart.lostWhileLeading(effect.partition, effect.by);
          this.#fencedBy(effect, now);
          break;
        case 'implausible-claim':
          this.#refused.add(effect.peer ?? this.#id, describeClaim(effect), now);
          break;
        case 'append-log':
          this.#disk.appendBegan(now);
          this.#outbox.push({ kind: 'replication', effect });
          break;
        case 'cannot-be-primary':
          if (effect.reason === 'promised-higher') this.#fencedEpochs.add(effect.partition, effect.promised);
          break;
        case 'learner-ready':
          this.#reconciler.learnerReady(
            effect.partition,
            this.#replication?.partition(effect.partition)?.epoch ?? 0,
            effect.node,
            effect.storage,
          );
          this.#ticks.dueAt(now);
          break;
        case 'acknowledged':
        case 'indeterminate':
        case 'refused':
          // Requests with negative numbers belong to the reconciler.
          if (effect.request < 0) {
            this.#reconciler.confirmed(effect.request, effect.kind === 'acknowledged', now);
            this.#ticks.dueAt(now);
            break;
          }
          this.#outbox.push({ kind: 'replication', effect });
          break;
        default:
          this.#outbox.push({ kind: 'replication', effect });
      }
    }
  }

  // ── Messages ─────────────────────────────────────────────────────────────────────────────────────────────────────

  #received(from: NodeId, bytes: Uint8Array, now: Instant): void {
    const message = decodeControl(bytes);
    if (!message) return this.#refused.add(from, controlProblem(bytes), now);
    if (this.#clusterId === undefined) return;
    this.#neighbours.heardFrom(from);
    if (this.#leaves.heardFrom(from, now)) this.#ticks.dueAt(now);
    if (!isRoutineMessage(message, this.#map?.version)) this.#ticks.stir(now);
    switch (message.kind) {
      case 'register':
      case 'lease-request':
      case 'lease-reply':
        return this.#coordinator.received(from, message, now);
      case 'map-request':
        if (this.#state && this.#state.version > message.epoch)
          this.#outbox.send(from, { kind: 'map', state: this.#state });
        return;
      case 'map':
        return this.#source.heardOfMap(from, message.state, now);
      case 'table-steps':
        this.#batches.received(from, message.state.version, message.state.value);
        return this.#ticks.dueAt(now);
      case 'hand-over':
        if (this.#map) this.#reconciler.handOver(this.#map, message.partition, message.to, now);
        return;
      case 'plan-moves':
        return this.#planNow(now);
      case 'unheard':
        if (this.#neighbours.storages.has(from)) this.#unheard.told(from, message.nodes, now);
        return;
      default:
        return unreachable(message);
    }
  }
}
