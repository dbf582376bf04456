import {
  after,
  EngramError,
  nowMs,
  OptionsError,
  parseNodeId,
  type Log,
  type NodeId,
  type SpaceId,
} from '@engram/kernel';
import { describeValue, checkOptions } from '@engram/kernel/internal/core';
import { abortAfter, sleep } from '@engram/kernel/node';
import { checkSignal, CloseStack, unlessAborted } from '@engram/kernel/internal/node';
import type { WriteAheadLog } from '@engram/replication';
import type { SessionToken } from '@engram/replication/core';
import type { CallHandler } from '@engram/peers/internal/node';
import type { LeavePlan } from '../core/leaving/departure.js';
import { markOf } from '../core/leaving/leave-marks.js';
import { isNewcomer } from '../core/leaving/newcomers.js';
import { ClusterDriver } from './cluster-driver.js';
import type { ClusterMembership } from './membership/cluster-membership.js';
import type { ClusterMember, ReplicaView } from './cluster-node.js';
import type { ResolvedClusterNodeOptions } from './cluster-node-options.js';
import type { ReplicatedNodeOptions } from './driver-options.js';
import type { Host } from './host.js';
import { awaitTurnToLeave } from './leave.js';
import { NodeMembership } from './membership/node-membership.js';
import { libraryVersion } from './membership/member-metadata.js';
import { settingsOfOptions, type NodeSettings } from './node-settings.js';
import type { NodeTuning } from './node-tuning.js';
import { NodeEvents, type ClusterNodeEvents } from './node-events.js';
import { OpenCalls } from './calls/open-calls.js';
import { Advice } from './advice/advice.js';
import { ForeignClusters } from './membership/foreign-clusters.js';
import { Readiness } from './readiness.js';
import { checkIsNotExcluded } from './recovery/exclusion.js';
import { LostNodes } from './recovery/lost-nodes.js';
import type { ReplicatedState } from './replicas/replicated-state.js';
import { ReplicatedValues, type ReplicatedValue, type ValueOptions } from './turns/replicated-value.js';
import type { ReplicatedParts } from './replicas/replication-performer.js';
import { peerKeysOf } from './tls/key-tls.js';
import type { Leader } from './turns/turn.js';
import { keyOfTurn, TurnCalls } from './turns/turn-calls.js';
import { NodeWatch } from './watch/node-watch.js';

/** What a node replicates: its log, the state behind it, and the directory with the votes and the cluster id. */
export interface ReplicatingNodeParts {
  readonly log: WriteAheadLog;
  readonly state: ReplicatedState;
  readonly directory: string;
  readonly tuning?: NodeTuning;
}

/** Receives what happens to replication. @internal */
export type ReplicationObserver = Partial<
  Pick<ReplicatedNodeOptions, 'onMapChanged' | 'onLeaseChanged' | 'onMinorityModeChanged' | 'onLagChanged'>
>;

/** A node whose driver is open. The owner of the state finishes its own start, then binds the port of membership. @internal */
export interface OpeningNode {
  readonly driver: ClusterDriver;
  /** @throws EngramError `address_in_use`, `store_damaged`. The driver stays open then. */
  bind(directory: string, hasData: boolean): Promise<ReplicatingNode>;
}

/** A node that is not ready by then says what it waits for. */
const waitingReportedMs = 10_000;
/** A seed that is starting too refuses this node for a moment, which needs no warning. */
const aloneReportedMs = 3_000;
const startOthersHint =
  'Start the other nodes without waiting for this one. A StatefulSet needs podManagementPolicy: Parallel for that.';
const removedReason =
  'this node was removed from its cluster and can be stopped; with an empty data directory it joins as a new one';
const leaveMs = 7_000;
/** If nobody could take anything over, or no proven node stays, the others have most likely stopped, and nobody confirms a leave. */
const lonelyLeaveMs = 3_000;

/**
 * A node of a cluster, whatever it replicates: membership, formation, replication, and the server for other nodes.
 * Nothing is sent before `listen`.
 */
export class ReplicatingNode {
  readonly id: NodeId;
  readonly driver: ClusterDriver;
  readonly membership: ClusterMembership;
  /** The calls of this process. They are rejected once the node is closed. */
  readonly calls: OpenCalls;
  /** SWIM, discovery and the keys. @internal */
  readonly peers: NodeMembership;
  /** The calls of `lead` and `lock`. @internal */
  readonly turns: TurnCalls;
  /** Metrics, and reports of failures. @internal */
  readonly watch: NodeWatch;
  /** Resolves when the seeds have answered or failed for the first time. @internal */
  seedsContacted: Promise<unknown> | undefined;
  /** Undefined in the server, which has its own. @internal */
  foreign?: ForeignClusters;
  readonly #host: Host;
  readonly #settings: NodeSettings;
  readonly #events: NodeEvents;
  readonly #readiness: Readiness;
  readonly #values: ReplicatedValues;
  readonly #stopping = new AbortController();
  #lostNodes: LostNodes | undefined;
  #listenPeers = '';
  #stopListening: () => void = () => undefined;

  /** @throws EngramError `address_in_use`, `store_damaged`. Nothing stays open then, except the log. */
  static open(
    machine: Host,
    options: ResolvedClusterNodeOptions,
    { log, state, directory, tuning }: ReplicatingNodeParts,
  ): Promise<ReplicatingNode> {
    return CloseStack.opening(async (stack) => {
      const settings = settingsOfOptions(machine, options, tuning);
      stack.use(settings.membership.tls);
      const opening = await ReplicatingNode.openDriver(
        machine,
        settings,
        directory,
        { nodeId: options.id, log, state },
        {
          onLagChanged: ({ peer, entries }, isHigh) =>
            options.log.info({ peer, entries }, isHigh ? 'a replica has fallen behind' : 'a replica has caught up'),
        },
      );
      stack.use(opening.driver);
      const node = await opening.bind(directory, log.recovery.nextLsn > 1);
      node.peers.observe({ onJoined: (clusterId) => options.log.info({ clusterId }, 'joined cluster') });
      node.#listenPeers = options.listenPeers;
      node.foreign = new ForeignClusters(node.peers, options.log, () => nowMs(machine.clock));
      node.foreign.listen();
      return node;
    });
  }

  /** The first half of every start: of a library node, of the server, and in simulations. @internal */
  static async openDriver(
    machine: Host,
    settings: NodeSettings,
    dataDirectory: string,
    parts: ReplicatedParts,
    observer: ReplicationObserver,
  ): Promise<OpeningNode> {
    const { membership, random, log } = settings;
    const host = membership.tls?.over(machine) ?? machine;
    const peerKeys = peerKeysOf(membership, host, log);
    const events = new NodeEvents((name, error) => log.error({ err: error }, `a listener of ${name} has thrown`));
    let peers: NodeMembership | undefined;
    let node: ReplicatingNode | undefined;
    const driver = await ClusterDriver.open(parts, {
      ...settings.replication,
      nodeId: parts.nodeId,
      dataDirectory,
      random: random.replication,
      log,
      keys: peerKeys,
      ports: host,
      onMapChanged: (map, changes) => {
        observer.onMapChanged?.(map, changes);
        for (const change of changes) if (change.kind === 'primary-changed') events.emit('primary-changed', change);
        events.onMapChanged?.();
        events.changed();
      },
      onLeaseChanged: (isHeld, isReleased) => {
        observer.onLeaseChanged?.(isHeld, isReleased);
        events.emit('lease-changed', { isHeld });
        events.changed();
      },
      onMinorityModeChanged: (isOn) => {
        observer.onMinorityModeChanged?.(isOn);
        void peers?.publish();
      },
      // A listener may close the node, so it runs outside of the event of the core.
      onFailed: () => queueMicrotask(() => node?.watch.checkFailure()),
      onRoomChanged: () => void peers?.publish(),
      onStreamLost: (peer) => peers?.swim.doubt(peer),
      onLagChanged: (lag, isHigh) => observer.onLagChanged?.(lag, isHigh),
    });
    return {
      driver,
      async bind(directory, hasData) {
        await checkIsNotExcluded(directory, host.files);
        const shared = {
          host,
          driver,
          directory,
          hasData,
          peerKeys,
          random: random.membership,
          log,
          stop: driver.recovery.stop,
        };
        peers = await NodeMembership.open(membership, shared);
        node = new ReplicatingNode(host, settings, driver, peers, events);
        node.#lostNodes = new LostNodes({ host, node, directory, log });
        return node;
      },
    };
  }

  private constructor(
    host: Host,
    settings: NodeSettings,
    driver: ClusterDriver,
    peers: NodeMembership,
    events: NodeEvents,
  ) {
    this.id = driver.card.id;
    this.driver = driver;
    this.peers = peers;
    this.membership = peers.cluster;
    this.calls = new OpenCalls(host.clock);
    this.#host = host;
    this.#settings = settings;
    this.#events = events;
    this.#values = new ReplicatedValues(driver, host.clock, this.calls, host.random.fork('values'), settings.log);
    events.onMapChanged = () => this.#values.mapChanged();
    this.turns = new TurnCalls({
      channel: driver.turns,
      clock: host.clock,
      log: settings.log,
      failure: () => this.failure,
      generation: () => peers.swim.self.generation,
      mapChanged: (limitMs) => driver.mapChanged(limitMs),
    });
    this.watch = new NodeWatch(this, events, host.clock, new Advice(settings.audience), settings.log);
    this.#readiness = new Readiness(this.id, driver, this.membership, host.clock);
    peers.observe({ onJoined: () => events.changed(), onMembers: (others) => events.membersSeen(others) });
  }

  /** `host:port` for the `peers` option of other nodes. */
  get address(): string {
    return this.peers.swim.address;
  }

  /** Why this node takes no part in the cluster any more. Undefined while it does. */
  /** @internal */
  get log(): Log {
    return this.#settings.log;
  }

  get failure(): string | undefined {
    const reason = this.driver.isRemoved ? removedReason : (this.driver.failure ?? this.membership.failure);
    return reason && this.watch.advice.text(reason);
  }

  /** What the node waits for until it is ready. Undefined when it is. */
  get waitsFor(): string | undefined {
    const missing = this.#readiness.waitsFor();
    return missing && this.watch.advice.text(missing);
  }

  /** Whether the node has begun to close. */
  get isClosing(): boolean {
    return this.#stopping.signal.aborted;
  }

  /**
   * Begins to listen, and contacts the other nodes.
   *
   * @param answer Answers the requests that other nodes forward.
   * @throws EngramError `address_in_use`, `id_conflict` when another process runs under the id of this node; or the
   *   reason of the signal, before this node has announced itself
   */
  async listen(answer: CallHandler, signal?: AbortSignal): Promise<void> {
    // The check takes seconds if the seeds are lost. A recovery must find this node meanwhile, or it gives it up too.
    const open = (address: string): Promise<number> => this.#openPort(address, answer);
    const former = this.#formerAddress();
    const port = await (former ? open(former).catch(() => open(this.#listenPeers)) : open(this.#listenPeers));
    await unlessAborted(this.peers.checkIdIsUnique(), signal);
    return this.#announce(port);
  }

  /** `listen` after the id was checked. @internal */
  async listenAt(listenPeers: string, answer: CallHandler): Promise<void> {
    return this.#announce(await this.#openPort(listenPeers, answer));
  }

  /** With a free choice of ports, a voter prefers the one at which absent nodes will look for it. */
  #formerAddress(): string | undefined {
    if (!this.#listenPeers.endsWith(':0')) return undefined;
    const known = this.driver.recovery.storedVote()?.state.value.roster.find(({ id }) => id === this.id);
    const port = known?.addresses['grpc']?.split(':').at(-1);
    return port && this.#listenPeers.slice(0, -1) + port;
  }

  async #openPort(listenPeers: string, answer: CallHandler): Promise<number> {
    this.driver.answerForwarded({ answer, stopping: this.#stopping.signal });
    const { port, close } = await this.#host
      .listen(listenPeers, (connection, from, certified) => this.driver.links.accept(connection, from, certified))
      .catch((cause: Error) => {
        throw new EngramError('address_in_use', `Cannot listen on ${listenPeers}: ${cause.message}`, { cause });
      });
    this.#stopListening = close;
    return port;
  }

  async #announce(port: number): Promise<void> {
    const { log, membership } = this.#settings;
    const { address } = this;
    await this.peers.announce({
      grpc: `${address.slice(0, address.lastIndexOf(':'))}:${port}`,
      version: this.#settings.version ?? libraryVersion,
    });
    // Seeds that do not answer are contacted again and again, so a start does not wait for them.
    this.seedsContacted = this.peers
      .contactSeeds()
      .catch((error: unknown) => {
        after(this.#host.clock, aloneReportedMs, () => {
          if (!this.isClosing && this.peers.swim.members.reachable.length <= 1)
            log.warn({ seeds: membership.seeds, err: error }, 'no seed responded; retrying until one does');
        });
      })
      .finally(() => {
        if (!this.isClosing) this.membership.meet();
      });
    after(this.#host.clock, waitingReportedMs, () => {
      const { waitsFor } = this;
      if (waitsFor !== undefined && this.failure === undefined && !this.isClosing)
        log.warn(
          { waitsFor, ...(this.#readiness.needsOthers && { hint: startOthersHint }) },
          `node ${this.id} is not ready yet; it waits for: ${waitsFor}`,
        );
    });
  }

  /** Resolves when the node is ready. @throws EngramError when it has failed or is closed, or the reason of the signal */
  async ready(options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    checkOptions('ready', options, { signal: true });
    const { signal } = options;
    checkSignal(signal);
    signal?.throwIfAborted();
    this.#checkOpen();
    for (;;) {
      if (this.failure !== undefined)
        throw new EngramError('not_ready', this.failure, { hint: 'Remove the cause, and start the node again.' });
      if (this.waitsFor === undefined) return;
      await this.#nextChange(signal);
    }
  }

  /** The nodes that this one knows of, itself included, by id. */
  members(): readonly ClusterMember[] {
    return this.peers.swim.members.all
      .map(({ name, address, state }) => ({ id: name, address, state, isSelf: name === this.id }))
      .sort((one, other) => (one.id < other.id ? -1 : 1));
  }

  /** Which node takes writes for a key, and how complete the replica on this node is. */
  replica(key: string): ReplicaView {
    const partition = this.#settings.replication.partitionOf(key as SpaceId);
    const placement = this.driver.map()?.table[partition];
    const isPrimary = this.driver.leads(partition);
    return {
      primary: placement?.primary,
      isPrimary,
      isReplica: placement !== undefined && [placement.primary, ...placement.followers].includes(this.id),
      entriesMissing: isPrimary ? 0 : this.driver.missingEntries(partition),
    };
  }

  /** Resolves to whether this node has applied the entry of a token within the time. */
  async waitFor(token: SessionToken, timeoutMs = 5_000): Promise<boolean> {
    const { partition, epoch, seq }: Partial<SessionToken> = token ?? {};
    if (![partition, epoch, seq].every((number) => Number.isSafeInteger(number)))
      throw new OptionsError('token', `must be the token of a result of append, not ${describeValue(token)}`);
    return this.driver.awaitPosition(token, timeoutMs);
  }

  /** Calls the listener for each event. Returns a function that removes it. */
  on<Name extends keyof ClusterNodeEvents>(name: Name, listener: (about: ClusterNodeEvents[Name]) => void): () => void {
    return this.#events.on(name, listener);
  }

  /** A small value that a majority of the cluster agrees on. */
  value<Value>(name: string): ReplicatedValue<Value> {
    return this.#values.named(name);
  }

  /** Asks a majority which node leads or holds a name. */
  async leaderOf(name: string, options?: ValueOptions): Promise<Leader | undefined> {
    const key = keyOfTurn(name);
    await this.#values.readMap(options);
    return this.driver.core?.turns.leaderOf(key);
  }

  /**
   * Removes a node from the cluster permanently. Resolves when its replicas have moved and it has left the roster.
   *
   * @throws EngramError `precondition_failed`
   */
  async removeNode(id: string, options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    checkOptions('removeNode', options, { signal: true });
    const { signal } = options;
    const node = parseNodeId(id);
    checkSignal(signal);
    signal?.throwIfAborted();
    const diskOf = (): string | undefined => this.driver.map()?.roster.find((each) => each.id === node)?.storageId;
    const disk = diskOf();
    await this.driver.execute({ kind: 'decommission', node, force: false });
    const isLeaving = (): boolean =>
      this.driver.map()?.roster.some((each) => each.id === node && each.state === 'decommissioning') === true;
    while (isLeaving() && !this.driver.isRemoved) await this.#nextChange(signal);
    if (disk !== undefined && diskOf() === disk && !this.driver.isRemoved)
      throw new EngramError(
        'precondition_failed',
        `${node} was made active again, as by a recovery, and may have replicas.`,
        { hint: 'Remove it again before you stop it.' },
      );
  }

  /** Resolves after an event, or a moment later, because followers catch up without one. */
  async #nextChange(signal: AbortSignal | undefined): Promise<void> {
    signal?.throwIfAborted();
    const moment = sleep(this.#host.clock, 100);
    await Promise.race([this.#events.nextChange(signal, moment), moment]);
    this.#checkOpen();
  }

  #checkOpen(): void {
    if (this.isClosing) throw new EngramError('shutting_down', 'This node is closed.');
  }

  /** Waits until this node can stop without costing a majority. Returns the error of a leave that has given up. @internal */
  awaitTurnToLeave(plan: LeavePlan): Promise<EngramError | undefined> {
    if (plan.permanent) {
      this.peers.cluster.isRetiring = true;
      void this.peers.publish();
    }
    return awaitTurnToLeave(this, plan, this.#host.clock, this.#settings.log, this.#stopping.signal);
  }

  /** Hands partitions over to other nodes and announces that this node leaves. `close` must follow, and ends the wait. */
  async handOver(): Promise<void> {
    await unlessAborted(this.#handOver(), this.#stopping.signal).catch((error: unknown) => {
      if (!this.isClosing) throw error;
    });
  }

  async #handOver(): Promise<void> {
    const { clock } = this.#host;
    const isLonely =
      this.driver.core?.leaves.outcome?.kind === 'unaided' ||
      this.driver.map()?.roster.every((node) => markOf(node) !== undefined || isNewcomer(node));
    const limitMs = isLonely ? lonelyLeaveMs : leaveMs;
    const endsAtMs = nowMs(clock) + limitMs;
    await this.peers.handOver(limitMs);
    if (this.isClosing) return;
    await this.peers
      .leave(leaveMs, abortAfter(clock, endsAtMs - nowMs(clock)))
      .catch((error: unknown) =>
        this.#settings.log.warn({ err: error }, 'left the cluster without a confirmation; the other nodes will notice'),
      );
  }

  /** Ends `ready` and refuses new requests of other nodes. Those in progress are answered. */
  beginClose(): void {
    if (this.isClosing) return;
    this.#stopping.abort();
    this.membership.close();
    this.#events.changed();
  }

  /** Closes the connections and the store of votes. The log and the state belong to the caller. */
  async close(): Promise<void> {
    this.beginClose();
    await this.peers.close();
    await this.#lostNodes?.close();
    await this.driver.close();
    this.#stopListening();
    this.#settings.membership.tls?.close();
  }
}
