/**
 * Runs the cluster core in this process: sends its messages over TCP and stores its votes and log entries on the
 * local disk.
 *
 * ```text
 * engine ──writes───▶ ClusterCore ──▶ log and store of this node (ReplicationPerformer)
 * membership ───────▶     │      ◀──▶ other nodes (PeerLinks)
 * formation ────────▶     └─────────▶ the map: primaries and replicas (Router)
 * ```
 */
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ClusterCore } from '../core/cluster-core.js';
import { newestFormat, readableFormats, type FormatStatus, type ReadableFormats } from '../core/cluster-formats.js';
import type { ClusterEffect, ClusterEvent, NodeInfo, SeenNode, LackOfRoom } from '../core/cluster-messages.js';
import type { AdminCommand } from '../core/admin-commands.js';
import type { JoinedHow } from '../core/formation-messages.js';
import type { SplitFacts, SplitStatus } from '../core/split-status.js';
import type { StalledTarget } from '../core/move-targets.js';
import { Driver, EngramError, type Clock, type ClusterId, type NodeId, type SpaceId } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import { backgroundClock, wallClockMs } from '@engram/kernel/internal/node';
import type { ClusterMap, PlacementStrategy } from '@engram/placement';
import type {
  AckLevel,
  Position,
  ReplicaProgress,
  ReplicationStatus,
  SessionToken,
  Lsn,
} from '@engram/replication/core';
import { defaultReplicationOptions, type ReplicationInput } from '@engram/replication/internal/core';
import type { LeavePlan } from '../core/leaving/departure.js';
import { adminError } from './admin/admin-error.js';
import type { CoordinatorStatus } from './etcd/external-engine.js';
import { ExternalRequests } from './etcd/external-requests.js';
import { openComparisons, type Comparisons } from './replicas/open-comparisons.js';
import type { ComparisonReport } from './replicas/replica-comparer.js';
import type { CallProblem } from './transport/control-link.js';
import type { ForwardedCalls, PeerLinks } from './transport/peer-links.js';
import { PeerNetwork } from './transport/peer-network.js';
import { MoveProgress } from './admin/move-progress.js';
import type { ClusterAdmin } from './admin/cluster-admin.js';
import type { PeerRefusals, PlacementView } from './admin/placement-view.js';
import type { Primaries } from './replicas/replica-contents.js';
import { checkCopies } from './replicas/replica-count.js';
import { LogRetention } from './replicas/log-retention.js';
import { PrimaryWrites } from './replicas/primary-writes.js';
import { diskIsFull, diskIsLow, logHasFailed, RoomWatch } from './replicas/room-watch.js';
import { replicationFailureOf } from './replication-failure.js';
import { SleepWatch } from './turns/sleep-watch.js';
import type { Durability, NewWrite, ReplicatedLog } from './replicas/replicated-log.js';
import { ReplicationPerformer, type ReplicatedParts } from './replicas/replication-performer.js';
import { persistVote } from './storage/persist-vote.js';
import { openStateStore, promisesIn, type StateStore } from './storage/state-store.js';
import type { ReplicatedNodeOptions } from './driver-options.js';
import { checkPromises, mapMismatch, readAcceptor } from './membership/join-checks.js';
import { reportReplication } from './replicas/replication-reports.js';
import { Backlog, missingAt } from './replicas/backlog.js';
import { Filling, type FillingStatus } from './replicas/filling.js';
import { FormatRecorder } from './admin/format-recorder.js';
import { recordedFormat } from './storage/data-directory.js';
import { ClusterAdmission } from './membership/cluster-admission.js';
import { CoreWaiters } from './calls/core-waiters.js';
import type { RecoveryPorts } from './recovery/recovery-ports.js';
import { TurnChannel } from './turns/turn-channel.js';
import { MajorityWatch } from './watch/majority-watch.js';
import { QuorumWatch } from './watch/quorum-watch.js';

/** Parts that exist once the node belongs to a cluster. */
interface Running {
  readonly core: ClusterCore;
  readonly driver: Driver<ClusterEvent, ClusterEffect>;
  readonly performer: ReplicationPerformer;
  readonly replicatedLog: ReplicatedLog;
}

/**
 * Commit log of a node, before and after it joins a cluster. Replication starts when the node joins.
 *
 * Once `failure` is set, no event reaches the core.
 */
export class ClusterDriver implements PlacementView, ClusterAdmin {
  readonly moves = new MoveProgress();
  readonly links: PeerLinks;
  /** For `lead` and `lock`. @internal */
  readonly turns: TurnChannel;
  /** For `recover`. @internal */
  readonly recovery: RecoveryPorts;
  /** Which majorities are lost. @internal */
  readonly majority: MajorityWatch;
  /** @internal */
  readonly retention: LogRetention;
  readonly #parts: ReplicatedParts;
  readonly #options: ReplicatedNodeOptions;
  readonly #state: StateStore;
  readonly #clock: Clock;
  readonly #sleep: SleepWatch;
  readonly #room: RoomWatch;
  readonly #admission: ClusterAdmission;
  readonly #network: PeerNetwork;
  readonly #quorum: QuorumWatch;
  readonly #writes: PrimaryWrites;
  readonly #comparisons: Comparisons;
  /** Undefined if nodes of the cluster keep the map. */
  readonly #external: ExternalRequests | undefined;
  #running: Running | undefined;
  #card: NodeInfo;
  #failure: string | undefined;
  #needsRestart = false;
  readonly #formats: ReadableFormats;
  readonly #formatRecorder: FormatRecorder;
  #batchEntries: number;
  #closed: Promise<void> | undefined;
  #isInMinorityMode: boolean;
  readonly #filling = new Filling();
  readonly #backlog = new Backlog();
  readonly #waiters = new CoreWaiters();

  /** Opens the state store of the node. @throws EngramError `store_damaged`. Nothing stays open then. */
  static async open(parts: ReplicatedParts, options: ReplicatedNodeOptions): Promise<ClusterDriver> {
    const { dataDirectory, random, ports } = options;
    if (parts.log.recovery.nextLsn > 1) await checkPromises(dataDirectory, ports?.files);
    const format = (await recordedFormat(dataDirectory, ports?.files)) ?? 1;
    const state = await openStateStore(join(dataDirectory, promisesIn), random.fork('storage'), {
      fileSystem: ports?.files,
      clock: ports?.clock,
    });
    try {
      parts.state.checkComplete?.(state.copyRecords());
    } catch (error) {
      await state.close();
      throw error;
    }
    return new ClusterDriver(parts, state, options, format);
  }

  private constructor(parts: ReplicatedParts, state: StateStore, options: ReplicatedNodeOptions, format: number) {
    const { nodeId: id, zone, rack, log, ports } = options;
    const workingCore = (): ClusterCore | undefined => (this.#isWorking ? this.core : undefined);
    this.#clock = ports?.clock ?? backgroundClock;
    this.#sleep = new SleepWatch(this.#clock, ports?.wallClockMs ?? wallClockMs);
    this.retention = new LogRetention(parts.log, {
      others: () => {
        const responding = new Set(this.#network.seen.flatMap((seen) => (seen.alive && !seen.suspect ? seen.id : [])));
        return this.map()?.roster.flatMap((node) => (node.id === id ? [] : responding.has(node.id)));
      },
      neededByFollowers: () => this.core?.replicas?.neededByFollowers(),
      rolled: () => void (this.#closed ?? this.logRolled()),
    });
    this.turns = new TurnChannel({
      clock: this.#clock,
      wallClockMs: ports?.wallClockMs ?? wallClockMs,
      core: workingCore,
      dispatch: (event) => this.#dispatch(event),
    });
    this.recovery = {
      founding: options.founding,
      clusterId: () => this.#admission.clusterId ?? this.#admission.rumour?.clusterId,
      confirmCluster: () => this.#admission.rumour?.accept(),
      useAddresses: (roster) => {
        if (!this.map()) this.#network.rosterChanged(roster);
      },
      storedVote: () => readAcceptor(state, options.dataDirectory)?.accepted,
      dispatch: (event) => this.#dispatch(event),
      stop: (reason) => this.#fail(new EngramError('invalid_config', reason)),
    };
    this.majority = new MajorityWatch(log);
    this.#parts = parts;
    this.#options = options;
    this.#state = state;
    this.#formats = options.formats ?? readableFormats;
    this.#formatRecorder = new FormatRecorder(options, this.#clock, format);
    this.#isInMinorityMode = state.minorityMode();
    this.#batchEntries = options.replication.batchEntries ?? defaultReplicationOptions.batchEntries;
    this.#card = { id, storageId: state.storageId, addresses: {}, zone, rack, capacity: 1 };
    this.#external = options.engine && new ExternalRequests(options.engine, this.#clock, log);
    this.#room = new RoomWatch({
      clock: this.#clock,
      logs: () => [parts.log.status().state, state.logState?.()],
      isOutOfDescriptors: () => parts.log.status().isOutOfDescriptors === true,
      hasFailed: () => this.#failure !== undefined,
      storeProblem: () => parts.state.storage.problem?.(),
      level: () => parts.state.storage.room?.level ?? 'ok',
      canBeSpared: () => this.#writes.fullDisks.canBeSpared(),
      onChanged: (lack) => {
        this.#dispatch({ kind: 'room-changed', lack });
        if (this.#isShortOfDisk) this.#releaseHeldLog();
        options.onRoomChanged?.();
      },
    });
    this.#admission = new ClusterAdmission(parts, state, options);
    this.#quorum = new QuorumWatch(this, this.#clock);
    this.#writes = new PrimaryWrites(this, parts, this.#clock, workingCore);
    this.#network = new PeerNetwork(options, {
      isNew: state.isNew,
      wasRecovered: () => this.recovery.member?.wasRecovered() === true,
      isReplicating: () => this.#running !== undefined,
      clusterId: () =>
        this.#running ? this.#admission.clusterId : (this.#admission.rumour ?? this.recovery.member)?.clusterId,
      map: () => this.map(),
      dispatch: (event) => this.#dispatch(event),
      onRumour: (bytes) => this.#admission.rumour?.received(bytes),
      onNewStream: (peer) => this.#comparisons.comparer?.forget(peer),
    });
    this.links = this.#network.links;
    this.#comparisons = openComparisons(this, parts, options, this.#clock, (event) => this.#replicate(event));
  }

  /** Undefined if the state cannot be compared. */
  get primaries(): Primaries | undefined {
    return this.#comparisons.comparer;
  }

  /** Sets who answers the requests that other nodes forward. Those about the replicas of this node are answered here. */
  answerForwarded(forwarded: ForwardedCalls): void {
    const answer = this.#comparisons.comparer?.answering(forwarded.answer) ?? forwarded.answer;
    this.#network.answerForwarded({ ...forwarded, answer });
  }

  /** Answers a call that nodes make for themselves, and not for a client. @internal */
  answerCall(method: string, answer: ForwardedCalls['answer']): void {
    this.#network.answerCall(method, answer);
  }

  comparisons(): ComparisonReport | undefined {
    return this.#comparisons.comparer?.report();
  }

  async compareReplicas(again: boolean): Promise<ReadonlyMap<NodeId, ComparisonReport | undefined>> {
    return (await this.#comparisons.comparer?.reports(again)) ?? new Map<NodeId, undefined>();
  }

  /** The newest format of a cluster that this node reads. */
  get newestFormat(): number {
    return newestFormat(this.#formats);
  }
  get formats(): FormatStatus | undefined {
    return this.core?.formats;
  }
  /**
   * Whether this node may write something that came with a format. It may once an operator has finalized the upgrade. Before, a node
   * may still go back to a release that cannot read it.
   */
  mayWrite(format: number): boolean {
    return this.#formatRecorder.mayWrite(format);
  }

  /** Undefined before the node belongs to a cluster. */
  get core(): ClusterCore | undefined {
    return this.#running?.core;
  }
  map(): ClusterMap | undefined {
    return this.core?.map;
  }
  /** Resolves when this node learns of another map, or after `limitMs`. */
  async mapChanged(limitMs: number): Promise<void> {
    await this.#waiters.nextMap(this.#clock, limitMs);
  }
  replication(): ReplicationStatus | undefined {
    return this.core?.replicationStatus(this.#clock.now());
  }
  partitionOf(space: SpaceId): number {
    return this.#options.partitionOf(space);
  }
  steward(): NodeId | undefined {
    return this.core?.controller;
  }
  /** Whether this node accepts writes of the partition now. */
  leads(partition: number): boolean {
    if (this.#sleep.hasSlept()) {
      this.#dispatch({ kind: 'slept' });
      return false;
    }
    return this.core?.acceptsWrites(partition, this.#clock.now()) ?? false;
  }
  /** The last entry of the partition that this node has applied. Undefined before the node belongs to a cluster. */
  position(partition: number): Position | undefined {
    return this.core?.partition(partition)?.position;
  }
  /**
   * Number of entries that the local replica lacks, compared with the last position that its primary reported.
   * Undefined if the primary has reported nothing within `heardLatelyMs`, and without a majority: this node then
   * cannot know whether that node is still the primary.
   */
  missingEntries(partition: number): number | undefined {
    return this.#quorum.missingEntries(partition);
  }
  /** Whether this node has applied the position in the token. */
  hasApplied(token: SessionToken): boolean {
    return this.core?.hasApplied(token) ?? false;
  }
  /**
   * Waits until this node has applied the position, for at most `waitMs`. False after that time, and if the node stops.
   */
  async awaitPosition(token: SessionToken, waitMs: number): Promise<boolean> {
    return (await this.#running?.replicatedLog.awaitPosition(token, waitMs).catch(() => undefined))?.fresh === true;
  }
  /** How far the entries of a partition are known to have got. Undefined before the node belongs to a cluster. */
  progress(partition: number): ReplicaProgress | undefined {
    return this.core?.progress(partition);
  }
  /** Whether a majority of the replicas confirms that this node is the primary of `epoch`. Needs format 2. */
  async checkEpoch(partition: number, epoch: number): Promise<boolean> {
    return (await this.#running?.replicatedLog.checkEpoch(partition, epoch)) === true;
  }
  get card(): NodeInfo {
    return this.#card;
  }
  get filling(): FillingStatus | undefined {
    const now = this.#clock.now();
    return (
      this.#backlog.status(() => missingAt(this.core, this.map(), this.#card.id), now) ?? this.#filling.status(now)
    );
  }
  get hasKnownDisk(): boolean {
    return this.map()?.roster.find(({ id }) => id === this.#card.id)?.storageId === this.#card.storageId;
  }
  /** Why this node cannot continue. Undefined while it works. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** @internal */
  get needsRestart(): boolean {
    return this.#needsRestart || this.lackOfRoom?.reason === logHasFailed;
  }

  /** What the disk said when the log failed. @internal */
  get logError(): string | undefined {
    const { state, reason } = this.#parts.log.status();
    return state === 'failed' ? reason : undefined;
  }
  isAlive(node: NodeId): boolean {
    if (this.core === undefined || node === this.#card.id) return this.core?.isAlive(node) ?? true;
    return (
      this.core.isAlive(node) &&
      // A restarted node says only a moment later whether it has the disk of before.
      this.#network.seen.some(({ id, card }) => id === node && card !== undefined) &&
      this.core.hears(node, this.#clock.now())
    );
  }
  /** Whether a node can be called, whatever its disk. Its metadata may be missing for long if its port of membership is closed. @internal */
  isHeard(node: NodeId): boolean {
    return this.core?.isAlive(node) === true && this.core.hears(node, this.#clock.now());
  }
  whyCannotWrite(node: NodeId): string | undefined {
    const lack = node === this.#card.id ? this.lackOfRoom : this.core?.lackOfRoomOf(node);
    return lack?.cannotWrite === true ? lack.reason : undefined;
  }
  get hasLostVote(): boolean {
    return this.core?.hasLostVote ?? false;
  }
  get isRemoved(): boolean {
    return this.core?.isRemoved ?? false;
  }
  /** @internal */
  get cannotConnect(): boolean {
    return this.links.dialer.closedPorts?.areAllClosed === true;
  }
  problemWith(node: NodeId): CallProblem | undefined {
    return this.links.problemWith(node);
  }
  refusals(): PeerRefusals {
    return { calls: this.links.stats().refusedCalls, claims: this.core?.claimsRefused ?? 0 };
  }

  /**
   * Resolves when a node of that cluster has sent its map to this node. Until then the cluster may not exist, so
   * nothing that binds this node to it is written. Never resolves once the node is closed.
   */
  async hearMap(clusterId: ClusterId): Promise<void> {
    if (this.#running) return;
    await this.#admission.hearMap(clusterId, this.#network, this.#clock, (error) => this.#fail(error));
  }

  /**
   * Starts replication. On the node that bootstrapped the cluster, the entries that it stored while it ran alone
   * become the start of its replicas. On all other nodes they are left out, because nodes that ran alone have used
   * the same entry numbers.
   *
   * @param how How the node has just joined. Undefined if it belonged to the cluster before it was started.
   * @throws EngramError `store_damaged`, `log_damaged`, `invalid_config` if somebody else keeps the map of this cluster
   */
  async joinCluster(clusterId: ClusterId, founded: boolean, how?: JoinedHow): Promise<void> {
    if (this.#admission.clusterId !== undefined) return;
    const { founding, replication, timing, random, ack } = this.#options;
    const isExternal = this.#external !== undefined;
    const stored = await this.#admission.join(clusterId, founded, how);
    const core = new ClusterCore(
      random.fork('cluster'),
      crc32,
      {
        ...stored,
        now: this.#clock.now(),
        card: this.#card,
        minorityMode: this.#isInMinorityMode,
        mayBeExcluded: () => this.recovery.member?.mayBeExcluded() === true,
      },
      {
        founding,
        replication,
        formats: this.#formats,
        dataFormat: this.#formatRecorder.atStart,
        isExternal,
        ...timing,
      },
    );
    const performer = new ReplicationPerformer(
      this.#parts,
      this.#state,
      this.links,
      (event) => this.#replicate(event),
      {
        clock: this.#options.ports?.clock,
        onReport: (effect) => reportReplication(effect, this.#options),
        onFailed: (error) => this.#fail(error),
      },
    );
    this.#running = {
      core,
      performer,
      replicatedLog: this.#writes.open(core, performer, ack),
      driver: new Driver(core, this.#clock, (effect) => this.#perform(effect)),
    };
    this.#parts.log.hold(() =>
      this.#isShortOfDisk ? undefined : core.replicas?.neededAfterSnapshots(this.#clock.now()),
    );
    // The members come first: the bootstrap node places replicas on the nodes that it sees.
    this.#dispatch({ kind: 'members-changed', nodes: this.#network.seen });
    if (this.lackOfRoom) this.#dispatch({ kind: 'room-changed', lack: this.lackOfRoom });
    // In an engine the first map wins, so every node that has agreed on the cluster may create it.
    const bootstraps = founded || (isExternal && how === 'bootstrapped');
    this.#dispatch({ kind: 'cluster-joined', clusterId, bootstraps });
  }

  /**
   * Checks that this node may form a cluster.
   *
   * @throws EngramError `precondition_failed` if the engine has the map of another cluster, `unavailable` if it does not answer
   */
  async checkMayFound(): Promise<void> {
    await this.#external?.checkIsFree();
  }

  /** Who keeps the map of the cluster, and whether this node can rely on it. */
  get coordinator(): CoordinatorStatus {
    return this.#external?.status(this.core?.externalProblem) ?? { name: 'builtin', problem: undefined };
  }

  /** Sets the addresses at which other nodes reach this one. Called once its servers listen. */
  setAddresses(addresses: NodeInfo['addresses']): void {
    this.#card = { ...this.#card, addresses };
    this.#dispatch({ kind: 'addresses-changed', addresses });
  }

  /** Called with all other nodes when membership has changed. Nodes that are back are contacted without a backoff. */
  members(nodes: readonly SeenNode[]): void {
    this.#network.membersChanged(nodes);
  }

  /** Asks for this node's turn to leave. `ClusterCore.leaves` has the outcome. @internal */
  planLeave(plan: LeavePlan): void {
    this.#dispatch({ kind: 'leave-planned', plan });
  }

  /**
   * Hands over the partitions that this node is primary of, and acknowledges no further writes as primary. Resolves
   * when that is done, or after `limitMs`.
   */
  async leave(limitMs: number): Promise<void> {
    await this.#handOver({ kind: 'leave' }, limitMs);
  }

  stalledTargets(): ReadonlyMap<NodeId, StalledTarget> {
    return this.core?.stalledTargets(this.#clock.now()) ?? new Map();
  }

  get lackOfRoom(): LackOfRoom | undefined {
    return this.#room.lack;
  }

  /**
   * Adds a reason why this node has no room, as a clause such as `its RAM is nearly used up`. While there is one, the
   * node gets no new replicas and is named in the health of the cluster, but stays primary. It is asked every 600 ms.
   */
  lacksRoomWhile(reason: () => string | undefined): void {
    this.#room.add(reason);
  }

  /** Must be called when `StateStorage.room` has changed its level. @internal */
  checkRoom(): void {
    this.#room.check();
  }

  /** Whether the log of the votes and promises has no room. @internal */
  isLogFull(): boolean {
    return this.#state.logState?.() === 'full';
  }

  /** Whether some partition would have no quorum without this node. @internal */
  isNeededForQuorum(): boolean {
    return this.#writes.fullDisks.isNeededForQuorum();
  }

  /** Sends the followers with a full disk snapshots, which lack what was deleted since they fell behind. @internal */
  preferSnapshotsForFullDisks(): void {
    for (const { id: peer } of this.map()?.roster ?? [])
      if (this.core?.lackOfRoomOf(peer)?.reason === diskIsFull) this.#replicate({ kind: 'snapshots-preferred', peer });
  }

  get isInMinorityMode(): boolean {
    return this.#isInMinorityMode;
  }

  async setMinorityMode(isOn: boolean): Promise<{ readonly changed: boolean }> {
    this.#checkRunning();
    await this.#state.putMinorityMode(isOn);
    const changed = isOn !== this.#isInMinorityMode;
    this.#isInMinorityMode = isOn;
    if (changed) this.#options.onMinorityModeChanged?.(isOn);
    await this.#handOver({ kind: 'minority-mode-set', isOn }, handOverMs);
    return { changed };
  }

  async #handOver(event: ClusterEvent, limitMs: number): Promise<void> {
    if (!this.#running || this.#failure !== undefined) return;
    const handedOver = this.#waiters.nextHandOver();
    this.#dispatch(event);
    await Promise.race([handedOver, sleep(this.#clock, limitMs)]);
  }

  split(known: Pick<SplitFacts, 'hasLeft' | 'mayBeProvisional'>): SplitStatus {
    return this.#quorum.split(known);
  }

  /** Address of a node of the roster, or of a node that membership reports. */
  addressOf(node: NodeId, purpose: 'grpc' | 'http'): string | undefined {
    return this.#network.addressOf(node, purpose);
  }

  // ── Admin commands ───────────────────────────────────────────────────────────────────────────────────────────────

  get strategy(): PlacementStrategy {
    return this.map()?.policies.strategy ?? this.#options.founding.strategy;
  }

  async execute(verb: AdminCommand): Promise<{ readonly changed: boolean }> {
    this.#checkRunning();
    const { request, answered } = this.#waiters.newCommand();
    this.#dispatch({ kind: 'admin-command', request, verb });
    const answer = await answered;
    if (answer.kind === 'done') return answer;
    throw adminError(answer, this.coordinator);
  }

  get #isWorking(): boolean {
    return this.#failure === undefined && this.#closed === undefined;
  }

  #checkRunning(): void {
    if (this.#closed !== undefined) throw new EngramError('shutting_down', 'This node is closed.');
    if (!this.#running || this.#failure !== undefined)
      throw new EngramError('not_ready', this.#failure ?? 'This node belongs to no cluster yet.', {
        hint: 'GET /api/v1/cluster/health says what it waits for.',
      });
  }

  writesInFlight(): number {
    return this.#running?.performer.requests.size ?? 0;
  }

  get batchEntries(): number {
    return this.#batchEntries;
  }
  set batchEntries(entries: number) {
    this.#batchEntries = entries;
    this.#replicate({ kind: 'batch-size-changed', entries });
  }

  // ── Commit log ───────────────────────────────────────────────────────────────────────────────────────────────────

  readonly isReplicated = true;

  /**
   * True if a majority of the voters grants this node its lease, or did so within the last `quorumGraceMs`. A lease
   * that is renewed late is not an outage. In minority mode, the node holds no lease, and the answers of the voters count.
   */
  hasQuorum(): boolean {
    return this.#quorum.hasQuorum();
  }

  /** @internal */
  hasMissedTime(): boolean {
    if (this.#sleep.hasSlept()) this.#dispatch({ kind: 'slept' });
    return this.#quorum.hasMissedTime;
  }

  /** The level that the cluster has agreed on. Before the map is known, the level in the configuration of this node. */
  get defaultLevel(): AckLevel {
    return this.map()?.policies.ack ?? this.#options.ack;
  }

  /** A level that the request names is met or refused. Only the default level accepts fewer replicas. */
  checkLevel(level: AckLevel, partition?: number): void {
    checkCopies(this.map(), level, partition);
  }

  /**
   * Checks that this node may write a partition now.
   *
   * @throws EngramError `not_primary`, `unavailable`, or `not_ready` before the node belongs to a cluster
   */
  checkWritable(partition: number): void {
    this.#writes.checkWritable(partition);
  }

  /**
   * Appends writes of one partition, in order. Resolves when they have reached `level` among its present replicas.
   *
   * @throws EngramError Nothing was stored, unless `details.indeterminate` is true.
   */
  write(writes: readonly NewWrite[], level: AckLevel): Promise<Durability> {
    return this.#writes.write(writes, level);
  }

  /** For a writer that collects its operations until they can leave. See `WriteRounds.next`. @internal */
  nextRound(): Promise<void> | undefined {
    return this.#running?.performer.rounds.next();
  }

  /** Resolves when all earlier writes of the partition have reached `level`. For a write that is repeated. */
  confirm(partition: number, level: AckLevel): Promise<Durability> {
    return this.#writes.confirm(partition, level);
  }

  /** The first entry that must stay in the log. Undefined before the node belongs to a cluster. */
  retainFrom(): Promise<number> | undefined {
    if (this.#running) return this.#running.replicatedLog.retainFrom();
    // After a restart, replication begins by reading the whole log.
    return this.#state.firstReplicatedLsn() === undefined
      ? undefined
      : Promise.resolve(this.#parts.log.status().firstLsn);
  }

  /** Must be called after the log was rolled. @internal */
  logRolled(): void {
    this.#replicate({ kind: 'log-rolled' });
  }

  /** Must be called after the log was truncated. */
  trimmed(): void {
    this.#running?.replicatedLog.trimmed();
  }

  /** Resolves when the last `trimmed` has closed the followers' idle cursors in deleted segments. @internal */
  async cursorsClosed(): Promise<void> {
    await this.#running?.replicatedLog.cursorsClosed();
  }

  /** Completes the operations in progress, then closes the connections to other nodes. */
  close(): Promise<void> {
    this.#closed ??= this.#runClose();
    return this.#closed;
  }

  get #isShortOfDisk(): boolean {
    return this.lackOfRoom?.cannotWrite === true || this.lackOfRoom?.reason === diskIsLow;
  }

  /** Deletes what earlier checkpoints have kept for snapshots. A new one would first have to write to the disk. */
  #releaseHeldLog(): void {
    this.#parts.log.checkpoint(0 as Lsn).then(
      () => this.trimmed(),
      // The next checkpoint retries the deletion, and reports a failure.
      () => undefined,
    );
  }

  async #runClose(): Promise<void> {
    this.#room.stop();
    this.#admission.rumour?.stop();
    await this.#comparisons.close();
    await this.#running?.replicatedLog.close();
    this.#running?.driver.stop();
    await this.#external?.close();
    this.#waiters.refuseCommands('shutting_down', 'This node has stopped. The request may still take effect.');
    await this.links.close();
    await this.#state.close();
  }

  #replicate(event: ReplicationInput): void {
    this.#dispatch({ kind: 'replication', event });
    if (event.kind === 'log-append-failed') this.#room.check();
  }

  #dispatch(event: ClusterEvent): void {
    if (this.#failure !== undefined || !this.#running) return;
    try {
      this.#running.driver.dispatch(event);
    } catch (error) {
      this.#fail(error);
    }
  }

  #perform(effect: ClusterEffect): void {
    switch (effect.kind) {
      case 'send-control':
        return this.links.sendControl(effect.to, effect.bytes, effect.isReply);
      case 'persist-vote':
        return void persistVote(this.#state, effect.bytes, {
          clock: this.#clock,
          isWorking: () => this.#isWorking,
          dispatch: (event) => this.#dispatch(event),
        });
      case 'ask-external':
        return void this.#external
          ?.ask(effect.what)
          .then((answer) => this.#dispatch({ kind: 'external-answered', request: effect.request, answer }));
      case 'replication':
        return this.#running?.performer.perform(effect.effect);
      case 'map-changed':
        this.#checkMap(effect.map);
        void this.#formatRecorder.follow(() => (this.#isWorking ? this.map()?.format : undefined));
        this.#network.rosterChanged(effect.map.roster);
        this.#filling.learned(effect.map, this.#card, this.#clock.now());
        this.moves.learned(effect.changes, this.#clock.now());
        this.#options.onMapChanged(effect.map, effect.changes);
        return this.#waiters.mapChanged();
      case 'admin-answered':
        return this.#waiters.answered(effect.request, effect.answer);
      case 'handed-over':
        return this.#waiters.handedOver();
      case 'turn-began':
      case 'turn-ended':
        return this.turns.performed(effect);
      case 'lease-changed':
        this.#quorum.leaseChanged(effect.held);
        return this.#options.onLeaseChanged(effect.held, effect.isReleased);
      case 'report':
        return effect.level === 'warn'
          ? this.#options.log.warn(effect.details, effect.what)
          : this.#options.log.info(effect.details, effect.what);
    }
  }

  #checkMap(map: ClusterMap): void {
    const mismatch = mapMismatch(map, this.#formats, this.#options.founding.partitions);
    if (mismatch) this.#fail(mismatch);
  }

  #fail(error: unknown): void {
    if (this.#failure !== undefined) return;
    const { reason, needsRestart } = replicationFailureOf(error);
    this.#failure = reason;
    this.#needsRestart = needsRestart;
    this.#running?.driver.stop();
    this.#waiters.refuseCommands('not_ready', this.#failure);
    this.#options.log.error({ err: error }, this.#failure);
    void this.#running?.performer.close(new EngramError('log_failed', this.#failure, { hint: 'Restart the node.' }));
    this.#room.check();
    this.#options.onFailed?.();
  }
}

/** How long a change of the minority mode waits for the hand-over. The core ends it a little earlier. */
const handOverMs = 2_500;
