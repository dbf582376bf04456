import {
  msBetween,
  unreachable,
  type ClusterId,
  type Core,
  type Instant,
  type NodeId,
  type Random,
  type Wake,
} from '@engram/kernel';
import { assert, wake } from '@engram/kernel/internal/core';
import { clusterMapOf } from '@engram/placement/internal/core';
import {
  LeaseHolder,
  mapChanges,
  type Accepted,
  type ClusterMap,
  type MapContent,
  type RegisterState,
  type Voter,
} from '@engram/placement';
import {
  ReplicationCore,
  type Checksum,
  type PartitionStatus,
  type ReplicaProgress,
  type ReplicationStatus,
  type CountersSnapshot,
  type Lsn,
  type SessionToken,
} from '@engram/replication/core';
import type { ClusterEffect, ClusterEvent, LackOfRoom, NodeInfo } from './cluster-messages.js';
import { controlProblem, decodeControl, type ControlMessage } from './control-codec.js';
import { NodeDirectory } from './node-directory.js';
import { BuiltInCoordinator } from './built-in-coordinator.js';
import type { Coordinator, CoordinatorMessage, CoordinatorPorts } from './coordinator.js';
import { ExternalCoordinator, type ExternalProblem } from './external-coordinator.js';
import { AdminCommandQueue } from './admin-command-queue.js';
import { isRemoved, type AdminCommand, type AdminAnswer } from './admin-commands.js';
import { formatStatus, newestFormat, type FormatStatus } from './cluster-formats.js';
import { FailureSigns } from './failure-signs.js';
import { MapSource, saysMore } from './map-source.js';
import { RefusedClaims } from './refused-claims.js';
import { isRoutine, isRoutineMessage, Ticks } from './rest.js';
import { resolveCoreOptions, type ClusterCoreOptions, type ClusterCoreStart } from './cluster-options.js';
import { Outbox } from './outbox.js';
import { firstMap } from './first-map.js';
import { NodeLease } from './node-lease.js';
import { MapWriter } from './map-writer.js';
import { SteppingDown } from './stepping-down.js';
import type { DiskCondition } from './disk-watch.js';
import { TableBatches } from './leaving/table-batches.js';
import { Leaves, type LeavesPorts } from './leaving/leaves.js';
import { NamedMembers, type MemberRules } from './members/named-members.js';
import { mayVote } from './members/seats.js';
import { sharedContent } from './cached-map-codec.js';
import { ControllerDuties } from './controller-duties.js';
import { AdminDispatcher } from './admin-dispatcher.js';
import { MoveTargets, type StalledTarget } from './move-targets.js';
import { RoomDirectory } from './room-directory.js';
import { LocalReplicas, type ReplicaPorts } from './local-replicas.js';
import { Succession } from './succession.js';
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
  readonly #replicas: LocalReplicas;
  readonly #succession: Succession;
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
  readonly #steppingDown: SteppingDown;
  readonly #batches: TableBatches;
  readonly #leaves: MemberRules;
  readonly #commands: AdminCommandQueue;
  readonly #admin: AdminDispatcher;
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
    const { isExternal, lease, seating } = this.#options;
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
    // A node opens all its replicas under its first leases, so these must outlast pauses that it has not measured yet.
    const holder = new LeaseHolder(this.#id, lease, random.fork('lease').below(2 ** 31), true);
    if (start.minorityMode === true) void holder.handle({ kind: 'declined' }, start.now);
    this.#lease = new NodeLease(holder, {
      id: this.#id,
      coordinator: this.#coordinator,
      neighbours: this.#neighbours,
      outbox: this.#outbox,
      mayBeExcluded: () => start.mayBeExcluded?.() === true,
      mayVote: (node) => !seating || mayVote(node, this.#map!),
      mapOutdated: (version, now) => this.#source.outdatedBy(version, now),
      validUntil: (validUntil, now) => this.#replicas.handle({ kind: 'lease', validUntil }, now),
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
    this.#signs = new FailureSigns({
      id: this.#id,
      coordinator: this.#coordinator,
      neighbours: this.#neighbours,
      holdsLease: (now) => this.#lease.isHeld(now),
      cannotWrite: (node) => this.#room.cannotWrite(node),
      hasLost: (node) => this.#replicas.core?.hasLost(node) === true,
    });
    this.#batches = new TableBatches({
      id: this.#id,
      collector: (map) => this.#duties.controllerOf(map),
      isAlive: (node) => this.#neighbours.isAlive(node),
      send: (to, value) => this.#outbox.send(to, { kind: 'table-steps', state: { ...this.#state!, value } }),
    });
    const parts: ReplicaPorts = {
      id: this.#id,
      outbox: this.#outbox,
      ticks: this.#ticks,
      coordinator: this.#coordinator,
      lease: this.#lease,
      neighbours: this.#neighbours,
      room: this.#room,
      signs: this.#signs,
      refused: this.#refused,
      map: () => this.#map,
      now: () => this.#now,
    };
    this.#replicas = new LocalReplicas(this.#options.lostMs, {
      ...parts,
      found: (finding, now) => this.#succession.found(finding, now),
    });
    this.#succession = new Succession(this.#options, {
      ...parts,
      replicas: this.#replicas,
      writer: this.#writer,
      batches: this.#batches,
    });
    this.#steppingDown = new SteppingDown(start.minorityMode === true, {
      lease: this.#lease,
      reconciler: this.#succession.reconciler,
      writer: this.#writer,
      outbox: this.#outbox,
      ticks: this.#ticks,
    });
    const leavesPorts: LeavesPorts = {
      id: this.#id,
      neighbours: this.#neighbours,
      hasLost: (node) => this.#replicas.core?.hasLost(node) === true,
      canStore: (node) => this.#succession.canStore(node),
      isChangingMap: () => this.#writer.isChanging,
      holdsLease: (now) => this.#lease.isHeld(now),
      hasTimedOut: (node) => this.#replicas.core?.hasTimedOut(node) === true,
      hasDiskTrouble: (map) => this.#room.cannotWrite(this.#id) || this.#hasLostVote || !this.#room.mayChange(map),
      ping: (node) => this.#outbox.send(node, { kind: 'map-request', epoch: 0 }),
      areVotersSettled: () => this.#state?.previousVoters === undefined,
      hasUnsent: (now) => this.#replicas.hasEntriesSetAside(now) || start.hasUnsent?.() === true,
      isInCharge: (map) => this.#duties.isInCharge(map),
    };
    const stored = start.acceptor?.accepted?.state.value.roster.find(({ storageId }) => storageId === this.#storageId);
    this.#leaves = seating
      ? new NamedMembers(seating, this.#options.probationMs, leavesPorts)
      : new Leaves(this.#options.absentNodes, start.fresh, leavesPorts, this.#options, stored);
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
    this.#duties = new ControllerDuties(this.#options, {
      batches: this.#batches,
      id: this.#id,
      neighbours: this.#neighbours,
      signs: this.#signs,
      room: this.#room,
      targets: this.#targets,
      failovers: this.#succession.failovers,
      writer: this.#writer,
      outbox: this.#outbox,
      ticks: this.#ticks,
      mayGetVote: (node) => this.#leaves.mayGetVote(node),
      isSilent: (node, now) => this.#leaves.isSilent(node, now),
      mayHaveSlowDisk: (node, map) => this.#succession.hasSlowDisk(node) || this.#replicas.disk.seemsSlow(node, map),
      handOver: (map, partition, from, to, now) => this.#succession.handOver(map, partition, from, to, now),
    });
    this.#turns = new Turns(random.fork('turns'), lease, {
      id: this.#id,
      coordinator: this.#coordinator,
      lease: this.#lease,
      neighbours: this.#neighbours,
      writer: this.#writer,
      outbox: this.#outbox,
      ticks: this.#ticks,
      hasLost: (node) => this.#replicas.core?.hasLost(node) === true,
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
      handOver: (map, partition, from, to, now) => this.#succession.handOver(map, partition, from, to, now),
      planMoves: (now) => this.#duties.askForPlan(this.#map as ClusterMap, now),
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
  /** Whether this node, as a voter, counts the lease of another one as running, and has not lost its connection. @internal */
  grantsLeaseTo(node: NodeId, now: Instant): boolean {
    return (this.#coordinator.lastUntil(node) ?? now) > now && this.#replicas.core?.hasLost(node) !== true;
  }
  /** When the last lease of this node ends or ended, if that is known. @internal */
  get leaseHeldUntil(): Instant | undefined {
    return this.#lease.heldUntil;
  }
  /** Whether a majority of the voters has answered this node lately, whether or not it holds a lease. */
  hearsMajority(now: Instant): boolean {
    return this.#lease.hearsMajority(now);
  }
  /** Whether a node was heard from within `ms`. Membership answers for a node that shares no partition with this one. */
  hasHeard(node: NodeId, ms: number, now: Instant): boolean {
    const silentMs = this.#replicas.core?.silentForMs(node, now);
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
    return this.#replicas.core?.isSilent(node, silentPeerMs, now) !== true;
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
    const { condition } = this.#replicas.disk;
    return this.#coordinator.withholdsVote ? { ...condition, withholdsVote: true } : condition;
  }
  /** Whether this node was decommissioned. It has no duties left and can be stopped. */
  get isRemoved(): boolean {
    return this.#isRemoved;
  }
  /** How far this node and others have got with leaving. @internal */
  get leaves(): Pick<Leaves, 'outcome' | 'awaited' | 'yields' | 'isPlanned'> {
    return this.#leaves;
  }
  /** Whether the user names the members. @internal */
  get hasNamedMembers(): boolean {
    return this.#options.seating !== false;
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
    return this.#replicas.core?.partition(partition);
  }
  /** Whether this node has applied the position in a session token. The event `await-position` waits for that. */
  hasApplied(token: SessionToken): boolean {
    return this.#replicas.core?.hasApplied(token) === true;
  }
  /** How far the entries of a partition are known to have got. @internal */
  progress(partition: number): ReplicaProgress | undefined {
    return this.#replicas.core?.progress(partition);
  }
  /** Whether a follower has committed entries that only a comparison can bring to this provisional primary. @internal */
  isStoreAhead(partition: number, node: NodeId): boolean {
    return this.#replicas.core?.isStoreAhead(partition, node) === true;
  }
  /** State of replication on this node. Visits all partitions. */
  replicationStatus(now: Instant): ReplicationStatus | undefined {
    return this.#replicas.core?.status(now);
  }
  /** Counters of replication since the start. */
  replicationCounters(): CountersSnapshot | undefined {
    return this.#replicas.core?.counters();
  }
  /** What a purge, the log and the store ask of the replicas of this node. @internal */
  get replicas():
    | Pick<
        ReplicationCore,
        | 'hasData'
        | 'keepsData'
        | 'slowestFollower'
        | 'neededAfterSnapshots'
        | 'neededByFollowers'
        | 'primaryIn'
        | 'tenureOf'
      >
    | undefined {
    return this.#replicas.core;
  }
  /** The log positions from which entries are still needed. */
  retainFrom(): { readonly needed: Lsn; readonly mustKeep: Lsn } | undefined {
    return this.#replicas.core?.retainFrom();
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
      heldBack: this.#replicas.assignments.held,
      ...this.#succession.sizes(),
      verbs: this.#commands.held,
      registerRequests: this.#coordinator.pending,
    };
  }
  /** The records of all replicas. They must be durable before the log is truncated. */
  replicationRecords(): ReturnType<ReplicationCore['records']> {
    return this.#replicas.core?.records() ?? [];
  }

  /** Whether this node accepts writes to the partition at `now`. Call it immediately before the write. */
  acceptsWrites(partition: number, now: Instant): boolean {
    if (this.#steppingDown.refusesWrites || this.#succession.reconciler.handovers.has(partition)) return false;
    return this.#replicas.isCurrentPrimary(partition, now);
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
    if (this.#map && this.#replicas.restart.advance(this.#map, this.#lease.isHeld(now), now)) this.#ticks.dueAt(now);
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
      this.#replicas.core?.nextWake(),
      this.#succession.failovers.nextWake,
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
        if (event.lack) this.#replicas.core?.earlyShipping.liftFences();
        return this.#ticks.dueAt(now);
      case 'members-changed':
        this.#room.updateMembers(event.nodes, now);
        // A change of membership is handled at once, not at the next tick.
        if (this.#neighbours.updateMembers(event.nodes, now)) this.#ticks.dueAt(now);
        return;
      case 'addresses-changed':
        this.#card = { ...this.#card, addresses: event.addresses };
        return;
      case 'ports-closed':
        return this.#succession.portsClosed(event.nodes, now);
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
        return this.#replicas.handle(event.event, now);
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
        this.#leaves.plan(event.plan, now);
        return this.#ticks.dueAt(now);
      case 'leave':
        this.#commands.abandon();
        return this.#steppingDown.leave(this.#map !== undefined, now);
      default:
        return unreachable(event);
    }
  }

  #leaseAnswered(from: Voter, reply: Extract<ControlMessage, { kind: 'lease-reply' }>['reply'], now: Instant): void {
    this.#lease.handle({ kind: 'reply-received', from, reply }, now);
    this.#succession.failovers.leaseAnswered(from, reply, now);
    this.#turns.leaseAnswered(from, reply, now);
    if (this.#map) this.#replicas.assignments.activateHeldBack(this.#map, now);
  }

  #wake(now: Instant): void {
    this.#coordinator.wake(wake, now);
    if ((this.#lease.nextWake ?? Infinity) <= now) this.#lease.handle(wake, now);
    this.#succession.failovers.wake(now);
    this.#turns.wake(now);
    this.#replicas.wake(now);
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
    const replication = new ReplicationCore(
      { clusterId, nodeId: this.#id, storageId: this.#storageId },
      this.#random.fork('replication'),
      this.#checksum,
      this.#start.replication,
      { ...this.#options.replication, partitions: this.#options.founding.partitions },
    );
    this.#replicas.start(replication);
  }

  /** Whether nothing is under way, and no node has missed the renewal of its lease. */
  #isAllWell(now: Instant): boolean {
    return (
      this.#lease.isHeld(now) &&
      !this.#writer.isChanging &&
      !this.#leaves.isPlanned &&
      this.#replicas.disk.condition.state === 'ok' &&
      this.#replicas.assignments.held + this.#succession.reconciler.held + this.#commands.held === 0 &&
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
    const { restart, assignments, disk } = this.#replicas;
    const { failovers, reconciler } = this.#succession;
    const afterRestart = restart.review(this.#map, now);
    assignments.activateHeldBack(this.#map, now);
    this.#steppingDown.setDiskUnfit(disk.watch(this.#map, lateMs, now), now);
    if (this.#steppingDown.isLeaving || this.#steppingDown.isHandingOver)
      return this.#steppingDown.handAllOver(this.#map, now);
    if (!this.#neighbours.isInRoster || this.#neighbours.areVotersGone(now)) this.#source.askOthers(now);
    if (this.#state?.previousVoters !== undefined) this.#source.settleVoters(now);
    if (this.#state && (this.#lease.awaitsVoters || this.#lease.awaitsRoster)) this.#lease.ask(this.#state, now);
    const silentAt = this.#signs.update(this.#map, now);
    if (silentAt !== undefined && silentAt < this.#ticks.next) this.#ticks.dueAt(silentAt);
    this.#neighbours.watch(now);
    this.#neighbours.watchLeavers((id) => this.#replicas.core?.silentForMs(id, now), now);
    this.#commands.expire(now);
    const unwritable = this.#succession.toAbdicate(this.#map, now);
    if (unwritable.size > 0) failovers.abdicate(this.#id, unwritable, this.#map, now);
    if (this.#neighbours.isInRoster && !this.#neighbours.isActive(this.#id)) reconciler.handovers.drain(this.#map, now);
    if (this.#leaves.drainsUntil) reconciler.handovers.handAllOver(this.#map, this.#leaves.drainsUntil, now);
    if (!this.#writer.isReady(now)) return;
    const asked =
      this.#lease.awaitsRoster || this.#turns.awaitsRenewals(now) ? undefined : this.#commands.next(this.#map);
    if (asked) return this.#writer.change(asked, undefined, now, (outcome) => this.#commands.changeFinished(outcome));
    if (!this.#room.mayChange(this.#map)) return;
    this.#source.renewStaleVote(now);
    // A new epoch would end the failover of the partitions that this node cannot write.
    const mayTend = !this.#steppingDown.isInMinorityMode && unwritable.size === 0;
    // A fence holds writes until the next epoch is in the map, so that goes before this node's turns and its entry in the roster.
    const holdsWrites = mayTend && !afterRestart && this.#neighbours.isInRoster && this.#succession.holdsWrites;
    const steps = holdsWrites ? this.#succession.changeAsPrimary(this.#map, now) : undefined;
    if (steps) return this.#writer.change(steps, undefined, now);
    if (this.#batches.hasHandOver(this.#map) && this.#duties.proposeBatch(this.#map, now)) return;
    if (this.#turns.isOverdue(now) && this.#lease.isHeld(now)) this.#turns.propose(this.#map, now);
    if (this.#writer.isChanging) return;
    const mine =
      this.#leaves.register(this.#map, this.#card, now) ??
      this.#leaves.next(this.#map, now) ??
      (mayTend && !holdsWrites ? (afterRestart ?? this.#succession.changeAsPrimary(this.#map, now)) : undefined) ??
      this.#leaves.leaveRoster(this.#map, now);
    if (mine) return this.#writer.change(mine, undefined, now);
    if (this.#duties.proposeBatch(this.#map, now)) return;
    if (this.#lease.awaitsVoters) return this.#duties.addFirstVoters(this.#map, now);
    // Without a lease this node is unreachable or its log has failed. The other nodes then maintain the map.
    if (!this.#lease.isHeld(now)) return;
    this.#succession.relieve(this.#map, now);
    this.#duties.perform(this.#map, now);
    this.#turns.propose(this.#map, now);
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
      hasEntries: (partition) => (this.#replicas.core?.partition(partition)?.position.seq ?? 0) > 0,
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
    const map = clusterMapOf({ ...state, value: sharedContent(state.value) });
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
    if (!this.#start.fresh) this.#replicas.restart.mapChanged(map, this.#neighbours.isInRoster);
    this.#succession.reconciler.mapChanged(map, changes, now);
    // Assignments come first: a lease granted under this map must not cover partitions of which only the previous map
    // made this node primary.
    this.#replicas.assignments.mapChanged(this.#map, before, now);
    const isRoutineTurn = this.#turns.mapChanged(map, now);
    this.#lease.ask(this.#state, now, isRoutineTurn && changes.length === 0);
    this.#replicas.assignments.activateHeldBack(this.#map, now);
    this.#succession.failovers.learned(map);
  }

  /** A voter change that this node has applied is settled: only the present voters count from now on. The map is the same. */
  #votersSettled(state: RegisterState<MapContent>, now: Instant): void {
    this.#state = state;
    this.#coordinator.learned(state, now);
    this.#lease.ask(this.#state, now);
  }

  // ── Admin commands ───────────────────────────────────────────────────────────────────────────────────────────────

  #commandReceived(request: number, command: AdminCommand, now: Instant): void {
    const { isLeaving } = this.#steppingDown;
    if (this.#map && this.#neighbours.isInRoster && !isLeaving)
      return this.#admin.dispatch(request, command, this.#map, now);
    const why = this.#isRemoved ? 'was decommissioned' : isLeaving ? 'is stopping' : 'has not joined the cluster yet';
    this.#admin.refuseNotReady(request, `this node ${why}`);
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
      case 'lease-request':
        return this.#leaseRequested(from, message, now);
      case 'register':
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
        if (this.#map) this.#succession.reconciler.handovers.handOver(this.#map, message.partition, message.to, now);
        return;
      case 'plan-moves':
        return this.#duties.planNow(now);
      case 'unheard':
        return this.#succession.toldOfSilence(from, message.nodes, now);
      default:
        return unreachable(message);
    }
  }

  /** A node that joins late has refused streams. With its first lease it takes writes, which must not wait for that backoff. */
  #leaseRequested(from: NodeId, message: CoordinatorMessage, now: Instant): void {
    const hadLease = this.#coordinator.lastUntil(from) !== undefined;
    this.#coordinator.received(from, message, now);
    if (!hadLease && this.#coordinator.lastUntil(from) !== undefined)
      this.#replicas.handle({ kind: 'peer-back', peer: from }, now);
  }
}
