import {
  Driver,
  EngramError,
  parseNodeId,
  plusMs,
  unreachable,
  type Clock,
  type ClusterId,
  type NodeId,
  type Random,
} from '@engram/kernel';
import { describeValue, wrongArgument } from '@engram/kernel/internal/core';
import { checkSignal, Emitter, emitWarning, printable, unlessAborted } from '@engram/kernel/internal/node';
import { checkNoOptions } from '@engram/kernel/internal/options';
import { isError } from '@engram/kernel/internal/realms';
import type { ServiceHost } from '@engram/kernel/node';
import type { BroadcastLimits } from '../core/broadcasts/broadcast-core.js';
import {
  SwimCore,
  type Address,
  type Member,
  type MemberChange as CoreMemberChange,
  type IdConflict,
  type ProbeOutcome,
  type RequestId,
  type StreamId,
  type SwimEffect,
  type SwimEvent,
  type SwimOptions,
} from '../core/index.js';
import { leavePatienceMs } from '../core/membership/leaving.js';
import { BroadcastDriver } from './broadcasts/broadcast-driver.js';
import {
  bytesOf,
  checkSendOptions,
  nameOf,
  queryOptionsOf,
  requestOptionsOf,
  signalOf,
  wellFormed,
  type SendOptions,
} from './requests/call-arguments.js';
import { HandlerBugs } from './requests/handler-bugs.js';
import { CallDriver } from './requests/call-driver.js';
import type { GenerationFile } from './membership/generation-file.js';
import { EventLoopStalls, type StallOptions } from './membership/event-loop-stalls.js';
import { Histogram } from './histogram.js';
import { LimitWarnings } from './limit-warnings.js';
import type { KnownPeersFile } from './membership/known-peers-file.js';
import { MemberViews, type MetadataCodec, type SwimMember, type SwimMembers } from './membership/member-view.js';
import { MetadataCalls } from './membership/metadata-calls.js';
import { OlderMembers } from './membership/older-members.js';
import { OutgoingMessages } from './requests/outgoing-messages.js';
import { blockedEvent } from './requests/port-warning.js';
import { Queries } from './requests/queries.js';
import { AddressWatch } from './transport/address-watch.js';
import type { MachineNetwork } from './transport/outward-host.js';
import { RejectionLog, type RejectionReason } from './transport/rejection-log.js';
import { ReportedMembers } from './membership/reported-members.js';
import { RoundTrips } from './membership/round-trips.js';
import { SeedDriver } from './membership/seed-driver.js';
import { checkSeeds, type Seeds } from './membership/seeds.js';
import { Sockets, type SocketParts } from './transport/sockets.js';
import { stallWarning, StallWarnings } from './membership/stall-warning.js';
import type { BlockedEvent, Change, MemberChange, MessageEvent, SwimEvents, SwimEventType } from './swim-events.js';
import { SwimListeners } from './swim-listeners.js';
import { rttBoundsSeconds, swimMetrics, type SwimMetrics } from './swim-metrics.js';
import type { Joined, Payload, SwimNode, Waiting } from './swim-node.js';
import type { QueryOptions, QueryResult, RequestHandler, RequestOptions } from './requests/swim-requests.js';

/** The parts that `createSwim` assembles. */
export interface SwimParts<M> extends SocketParts {
  readonly host: ServiceHost;
  readonly cluster: ClusterId;
  readonly clusterId: string | undefined;
  readonly name: NodeId;
  readonly address: Address;
  /** Present if the node follows the address of its machine. */
  readonly network: MachineNetwork | undefined;
  readonly generation: number;
  readonly metadata: Uint8Array;
  readonly codec: MetadataCodec<M>;
  readonly options: SwimOptions;
  readonly random: Random;
  readonly clock: Clock;
  readonly seeds: Seeds;
  readonly peersFile: KnownPeersFile | undefined;
  readonly knownPeers: readonly Address[];
  readonly isClusterNode: boolean;
  readonly generationFile: Pick<GenerationFile, 'raise'> | undefined;
  /** How stalls of the event loop are measured. */
  readonly stalls: Pick<StallOptions, 'loopDelay' | 'afterPoll'>;
  readonly onHandlerError?: ((error: unknown) => void) | undefined;
  readonly broadcastLimits?: BroadcastLimits | undefined;
  readonly changesBufferMax: number | undefined;
  /** Closes the node when aborted. */
  readonly signal: AbortSignal | undefined;
}

interface Request {
  readonly resolve: (value: never) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Runs a core on real sockets. In addition to `SwimNode`, it has the methods that the transports and the seeds call.
 */
export class SwimDriver<M> extends Emitter<SwimEvents<M>> implements SwimNode<M> {
  readonly cluster: ClusterId;
  readonly name: NodeId;
  readonly port: number;
  readonly #parts: SwimParts<M>;
  readonly #core: SwimCore;
  readonly #driver: Driver<SwimEvent, SwimEffect>;
  readonly #calls: CallDriver;
  readonly #queries: Queries<M>;
  readonly #addressWatch: AddressWatch | undefined;
  readonly #metadataCalls: MetadataCalls | undefined;
  readonly #older: OlderMembers;
  readonly #outgoing: OutgoingMessages;
  readonly #broadcasts: BroadcastDriver;
  readonly #limitWarnings: LimitWarnings;
  readonly #stallWarnings = new StallWarnings();
  readonly #roundTrips = new RoundTrips();
  readonly #stalls: EventLoopStalls;
  readonly #views: MemberViews<M>;
  readonly #members: ReportedMembers<M>;
  readonly #listeners: SwimListeners<M>;
  readonly #sockets: Sockets;
  readonly #requests = new Map<RequestId, Request>();
  readonly #seeds: SeedDriver;
  readonly #rejections: RejectionLog;
  readonly #rejected = new Map<string, number>();
  readonly #probes: Record<ProbeOutcome, number> = { acked: 0, 'acked-by-relay': 0, 'acked-by-stream': 0, failed: 0 };
  readonly #rttSeconds = new Histogram(rttBoundsSeconds);
  #nextRequest: RequestId = 1;
  #isolated = false;
  #savedVersion = 0;
  #leaving: Promise<{ readonly confirmed: number }> | undefined;
  #closing: Promise<void> | undefined;
  #isClosedBySignal = false;
  readonly #onAbort = (): void => {
    this.#isClosedBySignal = true;
    void this.close();
  };

  /** Called by `createSwim`. */
  constructor(parts: SwimParts<M>) {
    super((type, listener) => this.#listeners.on(type, listener));
    const { cluster, clusterId, name, address, generation, metadata, options, random, udp, tcp } = parts;
    this.#parts = parts;
    this.cluster = cluster;
    this.name = name;
    this.port = udp.port;
    this.#views = new MemberViews(parts.codec);
    this.#listeners = new SwimListeners({ clock: parts.clock, node: this, changesBufferMax: parts.changesBufferMax });
    this.#sockets = new Sockets(parts, (stream, reason) => this.streamClosed(stream, reason));
    this.#rejections = new RejectionLog(parts.clock, (event) => this.#listeners.put('rejected', event));
    this.#core = new SwimCore(
      { cluster, ...(clusterId !== undefined && { clusterId }), id: name, address, generation, metadata },
      random,
      options,
    );
    this.#members = new ReportedMembers({
      core: this.#core,
      views: this.#views,
      clock: parts.clock,
      // The roster of a cluster node may name a member that left while the node was down.
      reportsFormerMembers: parts.isClusterNode,
    });
    this.#stalls = new EventLoopStalls(parts.clock, {
      ...parts.stalls,
      stallMs: this.#core.options.stallMs,
      received: () => udp.received + tcp.received,
      onStalled: (ms) => this.#dispatch({ kind: 'loop-stalled', ms }),
      onDrained: () => this.#dispatch({ kind: 'inbound-drained' }),
    });
    this.#limitWarnings = new LimitWarnings(name, this.#core.options.metadataBytesMax, (message) => {
      if (!this.#isSimulated) emitWarning(message, { code: 'ENGRAM_UNEQUAL_LIMITS' });
    });
    this.#older = new OlderMembers({
      cluster,
      core: this.#core,
      onRefused: (member, refusal) => this.#refuseOlder(member, refusal),
    });
    this.#calls = new CallDriver({
      cluster,
      membership: this.#core,
      clock: catching(parts.clock, (error) => this.#fail(error)),
      random: random.fork(`calls ${generation}`),
      // A cluster node chooses its voters among the reachable members, and has routes of its own to them.
      watchesRoutes: !parts.isClusterNode,
      peers: this.#core.peers,
      sockets: this.#sockets,
      onStranger: (member, versions) => this.#older.refuse(member, versions),
      onProbeWanted: (id) => this.#dispatch({ kind: 'doubt', id }),
      onRestartSeen: (id) => this.#dispatch({ kind: 'restart-seen', id }),
      onRouteChanged: (id, hasRoute) => this.#report(this.#members.routeChanged(id, hasRoute)),
      onPortBlocked: (member, protocols) => this.#blocked(blockedEvent(name, member, protocols)),
      sendAlone: (to, bytes, signal) => this.#outgoing.sendAlone(to, bytes, signal),
      refusalOf: (to) => this.#older.refusalOf(to),
      onMessage: (from, bytes) => this.#listeners.put('message', { from, bytes, reliable: true }),
      onRejected: (reason, from) => this.reject(reason, from),
      onHandlerError: parts.onHandlerError,
      handlerBugs: this.#isSimulated ? undefined : new HandlerBugs(parts.clock),
      onError: (error) => this.#fail(error),
    });
    this.#queries = new Queries({ clock: parts.clock, calls: this.#calls, members: () => this.members });
    this.#addressWatch =
      parts.network &&
      new AddressWatch({
        network: parts.network,
        address: () => this.address,
        dispatch: (event) => this.#moveIfNeeded(event),
      });
    this.#metadataCalls = parts.isClusterNode
      ? undefined
      : new MetadataCalls({ core: this.#core, calls: this.#calls, dispatch: (event) => this.#dispatch(event) });
    this.#outgoing = new OutgoingMessages({
      core: this.#core,
      calls: this.#calls,
      clock: parts.clock,
      sendsRareAlone: parts.isClusterNode,
      request: (eventOf) => this.#request(eventOf, undefined),
    });
    this.#seeds = new SeedDriver({
      cluster,
      core: this.#core,
      seeds: parts.seeds,
      knownPeers: parts.knownPeers,
      isStrict: parts.isClusterNode,
      clock: parts.clock,
      random: random.fork('joins'),
      isAlone: () => this.members.reachable.length <= 1,
      dispatch: (event) => this.#dispatch(event),
      request: (eventOf) => this.#request(eventOf, undefined),
      onFailed: (failure) => this.#listeners.put('seed-failed', failure),
    });
    if (parts.peersFile) this.on('change', () => this.#savePeers());
    this.#broadcasts = new BroadcastDriver({
      membership: this.#core,
      calls: this.#calls,
      older: this.#older,
      clock: catching(parts.clock, (error) => this.#fail(error)),
      // Two nodes that one simulated process creates in turn have the same `random`.
      random: random.fork(`broadcasts ${generation}`),
      limits: parts.broadcastLimits,
      request: (eventOf) => this.#request(eventOf, undefined),
      onBroadcast: (event) => this.#listeners.tell('broadcast', event),
      onWithheld: (effect) => this.#limitWarnings.withheld(effect),
      onMissed: (from) => this.#listeners.tell('broadcasts-missed', { from }),
      onError: (error) => this.#fail(error),
    });
    parts.signal?.addEventListener('abort', this.#onAbort, { once: true });
    this.#driver = new Driver(
      this.#core,
      catching(this.#stalls.clock, (error) => this.#fail(error)),
      (effect) => this.#perform(effect),
    );
  }

  get address(): Address {
    return this.#core.self().address;
  }

  get host(): ServiceHost {
    return this.#parts.host;
  }

  get members(): SwimMembers<M> {
    return this.#members.view;
  }

  get clusterId(): string | undefined {
    return this.#core.clusterId;
  }

  get self(): SwimMember<M> {
    return this.#views.member(this.#core.self());
  }

  async findIdConflict(options?: Waiting): Promise<IdConflict<M | undefined> | undefined> {
    const signal = signalOf('findIdConflict', options);
    this.#checkOpen(signal);
    await this.#seeds.resolve(signal);
    const found = await this.#request<IdConflict | undefined>(
      (request) => ({ kind: 'check-id-conflict', request }),
      signal,
    );
    return found && { ...found, metadata: this.#views.read(found.metadata).metadata };
  }

  async supersede({ generation }: Pick<IdConflict, 'generation'>, options?: Waiting): Promise<void> {
    const signal = signalOf('supersede', options);
    this.#checkOpen(signal);
    return this.#request((request) => ({ kind: 'supersede', request, generation }), signal);
  }

  async join(first?: readonly string[] | Waiting, second?: Waiting): Promise<Joined> {
    if (typeof first === 'string')
      throw wrongArgument(`join takes a list of peers; write join([${describeValue(first)}])`);
    const [seeds, options] = Array.isArray(first) ? [first, second] : [undefined, first as Waiting | undefined];
    const signal = signalOf('join', options);
    this.#checkOpen(signal);
    if (seeds) checkSeeds(seeds);
    return unlessAborted(this.#join(seeds), signal);
  }

  async #join(seeds: readonly string[] | undefined): Promise<Joined> {
    const joined = await this.#seeds.join(seeds);
    this.#older.check();
    return joined;
  }

  async leave(options?: Waiting): Promise<{ readonly confirmed: number }> {
    const signal = signalOf('leave', options);
    this.#checkOpen(signal);
    this.#leaving ??= this.#leave().finally(() => {
      this.#leaving = undefined;
      if (!this.#closing) this.#calls.resume();
    });
    return unlessAborted(this.#leaving, signal);
  }

  /** Handlers finish before the announcement, because they may need requests and broadcasts of their own. */
  #leave(): Promise<{ readonly confirmed: number }> {
    const announce = (): Promise<{ readonly confirmed: number }> =>
      this.#request((request) => ({ kind: 'leave', request }), undefined);
    const { leaveTimeoutMs } = this.#core.options;
    const deadline = plusMs(this.#parts.clock.now(), leaveTimeoutMs);
    const patientUntil = plusMs(this.#parts.clock.now(), leavePatienceMs);
    const flush = (): ReturnType<typeof announce> =>
      this.#broadcasts.drain(patientUntil, deadline)?.then(announce) ?? announce();
    return this.#calls.drain(leaveTimeoutMs)?.then(flush) ?? flush();
  }

  async close(options: unknown = undefined): Promise<void> {
    checkNoOptions('close', options);
    this.#closing ??= this.#close();
    await this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const isTakingPart = this.#core.phase === 'joined' || this.#core.phase === 'leaving';
    if (!this.#closing && isTakingPart) await this.leave().catch(() => undefined);
    await this.close();
  }

  changes(options?: Waiting): AsyncIterableIterator<Change<M>> {
    return this.#listeners.changes(signalOf('changes', options));
  }

  onMessage(listener: (message: MessageEvent) => void, options?: unknown): () => void {
    checkNoOptions('onMessage', options);
    return this.on('message', listener);
  }

  async setMetadata(metadata: M, options?: Waiting): Promise<void> {
    const signal = signalOf('setMetadata', options);
    this.#checkOpen(signal);
    const bytes = bytesOf(this.#parts.codec.encode(metadata));
    return this.#request((request) => ({ kind: 'set-metadata', request, bytes }), signal);
  }

  async setClusterId(clusterId: string, options?: Waiting): Promise<void> {
    const signal = signalOf('setClusterId', options);
    this.#checkOpen(signal);
    return this.#request((request) => ({ kind: 'set-cluster-id', request, clusterId }), signal);
  }

  async broadcast(topic: string, payload: Payload, options?: Waiting): Promise<void> {
    const signal = signalOf('broadcast', options);
    this.#checkOpen(signal);
    return this.#broadcasts.broadcast(wellFormed('topic', topic), bytesOf(payload), signal);
  }

  async send(to: string, payload: Payload, options?: SendOptions): Promise<void> {
    checkSendOptions(options);
    const { signal, reliable = true } = options ?? {};
    this.#checkOpen(signal);
    const id = parseNodeId(to);
    const bytes = bytesOf(payload);
    const refusal = this.#older.refusalOf(id);
    if (refusal) throw refusal;
    if (reliable) return this.#outgoing.send(id, bytes, signal);
    return this.#request((request) => ({ kind: 'send-message', request, to: id, bytes, reliable }), signal);
  }

  async request(
    member: string | { readonly name: string },
    payload: Payload,
    options?: RequestOptions,
  ): Promise<Uint8Array> {
    const checked = requestOptionsOf(options);
    this.#checkOpen(checked.signal, { mayHaveRun: false });
    return this.#calls.call(nameOf(member), bytesOf(payload), checked);
  }

  handle(handler: RequestHandler, options: { readonly topic?: string } = {}): () => void {
    return this.#calls.handlers.add(handler, options);
  }

  async query(payload: Payload, options: QueryOptions<M> = {}): Promise<QueryResult> {
    const checked = queryOptionsOf(options);
    this.#checkOpen(checked.signal, { mayHaveRun: false });
    const result = await this.#queries.query(bytesOf(payload), checked, options.filter);
    this.#checkOpen(checked.signal, { mayHaveRun: true });
    return result;
  }

  rttMs(member: string | { readonly name: string }): number | undefined {
    const name = nameOf(member);
    return name === this.name ? 0 : this.#roundTrips.get(name);
  }

  doubt(name: string): void {
    const id = parseNodeId(name);
    if (!this.#closing) this.#dispatch({ kind: 'doubt', id });
  }

  async forget(name: string, options?: Waiting): Promise<void> {
    const signal = signalOf('forget', options);
    this.#checkOpen(signal);
    const id = parseNodeId(name);
    return this.#request((request) => ({ kind: 'forget', request, id }), signal);
  }

  metrics(): SwimMetrics {
    return swimMetrics(
      this.#core.stats(),
      {
        viewVersion: this.#members.version,
        isolated: this.#isolated,
        probes: { ...this.#probes },
        rttSeconds: this.#rttSeconds.snapshot(),
        datagrams: this.#parts.udp.counters(),
        streams: this.#parts.tcp.counters(),
        rejected: this.#rejected,
        resyncs: this.#listeners.resyncs,
      },
      this.#broadcasts.queued,
    );
  }

  /** Called by the transport when a datagram arrives. */
  receiveDatagram(from: Address, bytes: Uint8Array): void {
    const opened = this.#parts.datagrams.open(bytes);
    if (opened.kind === 'rejected') return this.reject(opened.reason, from);
    this.#stalls.beforeInput();
    this.#dispatch({ kind: 'datagram-received', from: this.#parts.hosts.spelling(from), bytes: opened.bytes });
    this.#calls.seeDatagram(opened.bytes);
  }

  /** Called by the transport when a frame arrives. */
  receiveFrame(stream: StreamId, from: Address, bytes: Uint8Array): void {
    if (this.#calls.takesFrame(stream, from, bytes)) return;
    this.#metadataCalls?.answered(stream);
    this.#stalls.beforeInput();
    this.#dispatch({ kind: 'stream-received', stream, from, bytes });
    // A cluster node judges the releases of its peers itself.
    if (!this.#parts.isClusterNode && !this.#closing) this.#older.seeFrame(bytes);
  }

  /** Called by the transport when another machine has accepted a stream of this node. */
  streamConnected(stream: StreamId): void {
    this.#calls.connected(stream);
  }

  /** Called by the transport when a stream has ended and the core did not close it. */
  streamClosed(stream: StreamId, reason: string): void {
    if (this.#calls.takesClose(stream, reason)) return;
    this.#metadataCalls?.ended(stream);
    this.#dispatch({ kind: 'stream-closed', stream, reason });
  }

  /** Called by the transport when input is dropped before it reaches the core. */
  reject(reason: RejectionReason, from: Address): void {
    this.#rejected.set(reason, (this.#rejected.get(reason) ?? 0) + 1);
    this.#rejections.add(reason, from);
  }

  /** Called when the seed source has a new set. */
  seedsChanged(): void {
    this.#seeds.refresh();
  }

  #perform(effect: SwimEffect): void {
    switch (effect.kind) {
      case 'send-datagram':
        this.#sockets.sendDatagram(effect.to, effect.bytes);
        return this.#broadcasts.advance();
      case 'open-stream':
        this.#metadataCalls?.opened(effect.stream);
        return this.#sockets.open(effect.stream, effect.to, effect.bytes);
      case 'send-stream':
        return this.#sockets.send(effect.stream, effect.bytes);
      case 'close-stream':
        this.#metadataCalls?.ended(effect.stream);
        return this.#sockets.end(effect.stream);
      case 'resolve-seeds':
        this.#addressWatch?.look();
        return this.seedsChanged();
      case 'persist-generation':
        return this.#persistGeneration(effect.generation);
      case 'cluster-id-learned':
        return this.#listeners.put('cluster-id', { clusterId: effect.clusterId });
      case 'isolated':
      case 'rejoined':
        return this.#setIsolated(effect.kind);
      case 'refuted':
        return this.#refuted(effect);
      case 'superseded':
        this.#stopCalls(`a newer process runs as ${this.name}`);
        return this.#listeners.put('superseded', { generation: effect.generation, address: effect.address });
      case 'health-changed':
        return this.#listeners.put('health', { score: effect.score });
      case 'broadcast-received':
        // The original comes over a connection.
        if (effect.isCopy) return;
        return this.#listeners.put('broadcast', {
          from: effect.from,
          topic: effect.topic,
          bytes: printable(effect.bytes),
        });
      case 'message-received':
        return this.#listeners.put('message', {
          from: effect.from,
          bytes: printable(effect.bytes),
          reliable: effect.reliable,
        });
      case 'probe-finished':
        if (this.#core.isUnprobed) this.#addressWatch?.look();
        return this.#countProbe(effect.member, effect.outcome, effect.rttMs);
      case 'rejected':
        if (effect.reason === 'members-full') this.#limitWarnings.membersFull(effect.from);
        return this.#rejections.add(effect.reason, effect.from);
      case 'join-finished':
        return this.#settle(effect.request)?.resolve(effect as never);
      case 'inquiry-finished':
        return this.#settle(effect.request)?.resolve(effect.namesake as never);
      case 'leave-finished':
        this.#stopCalls('the node has left');
        return this.#settle(effect.request)?.resolve({ confirmed: effect.confirmed } as never);
      case 'request-completed':
        return this.#settle(effect.request)?.resolve(undefined as never);
      case 'request-refused':
        return this.#settle(effect.request)?.reject(new EngramError(effect.code, effect.message));
      case 'member-joined':
      case 'member-restarted':
      case 'member-suspect':
      case 'member-recovered':
      case 'member-dead':
      case 'member-left':
      case 'member-updated':
      case 'member-forgotten':
        return this.#memberChanged(effect);
      default:
        return unreachable(effect);
    }
  }

  #refuted({ incarnation, by, stalledMs: ms }: Extract<SwimEffect, { kind: 'refuted' }>): void {
    if (ms === undefined) return this.#listeners.put('refuted', { incarnation, by });
    const stall = { ms, message: stallWarning(this.name, ms, this.#core.options) };
    if (this.#warnsOf('refuted')) this.#stallWarnings.warn(stall);
    this.#listeners.put('refuted', { incarnation, by, stall });
  }

  #moveIfNeeded(event: SwimEvent): void {
    if (this.#closing) return;
    const before = this.address;
    this.#dispatch(event);
    if (this.address === before) return;
    this.#parts.seeds.self = this.address;
    this.#calls.moved();
  }

  #blocked(event: BlockedEvent): void {
    if (this.#warnsOf('blocked')) emitWarning(event.message, { code: 'ENGRAM_PORT_BLOCKED' });
    this.#listeners.put('blocked', event);
  }

  #refuseOlder(member: Member, { message, hint }: EngramError): void {
    this.#broadcasts.forget(member);
    if (!this.#isSimulated) emitWarning(`${message}. ${hint}`, { code: 'ENGRAM_OLDER_MEMBER' });
  }

  #warnsOf(type: SwimEventType): boolean {
    return !this.#listeners.has(type) && !this.#isSimulated;
  }

  /** The troubles of a simulated machine, which brings its own measurement of stalls, are not those of this process. */
  get #isSimulated(): boolean {
    return this.#parts.stalls.loopDelay !== undefined;
  }

  #stopCalls(reason: string): void {
    this.#broadcasts.stop(new EngramError('shutting_down', reason));
    this.#calls.stop(reason);
    this.#queries.stop(reason);
    this.#outgoing.rejectAll(new EngramError('shutting_down', reason));
  }

  #memberChanged(change: CoreMemberChange): void {
    const { kind, member } = change;
    if (kind === 'member-joined' || kind === 'member-restarted') this.#parts.hosts.started(member.address);
    this.#roundTrips.memberChanged(change);
    this.#older.memberChanged(change);
    this.#limitWarnings.memberChanged(change);
    // The calls of a node that is leaving end once it has left.
    if (member.id !== this.name) this.#calls.memberChanged(member);
    this.#broadcasts.memberChanged(change);
    this.#report(this.#members.memberChanged(change));
  }

  #report(change: MemberChange<M> | undefined): void {
    if (!change) return;
    this.#queries.memberChanged(change.member);
    this.#listeners.put('change', change);
  }

  #setIsolated(kind: 'isolated' | 'rejoined'): void {
    this.#isolated = kind === 'isolated';
    this.#listeners.put(kind, {});
  }

  #countProbe(member: NodeId, outcome: ProbeOutcome, rttMs: number): void {
    this.#probes[outcome] += 1;
    this.#calls.probeFinished(member, outcome);
    if (outcome !== 'acked') return;
    this.#rttSeconds.observe(rttMs / 1_000);
    this.#roundTrips.observe(member, rttMs);
  }

  #persistGeneration(generation: number): void {
    this.#parts.generationFile?.raise(generation).catch((error: unknown) => {
      this.#listeners.put('generation-not-kept', { generation, error });
    });
  }

  #savePeers(): void {
    if (!this.#parts.peersFile) return;
    const { version, members } = this.#core.view();
    if (version !== this.#savedVersion) this.#parts.peersFile.saveMembers(members.filter(({ id }) => id !== this.name));
    this.#savedVersion = version;
  }

  #checkOpen(signal: AbortSignal | undefined, details?: EngramError['details']): void {
    checkSignal(signal);
    signal?.throwIfAborted();
    if (!this.#closing) return;
    throw this.#isClosedBySignal ? closedBySignalError(this.name, details) : closedError(this.name, details);
  }

  /** Sends a request to the core. The promise settles when the core answers or the node is closed. */
  #request<T>(eventOf: (request: RequestId) => SwimEvent, signal: AbortSignal | undefined): Promise<T> {
    this.#checkOpen(signal);
    const answer = new Promise<T>((resolve, reject) => {
      const request = this.#nextRequest++;
      this.#requests.set(request, { resolve, reject });
      this.#dispatch(eventOf(request));
    });
    return unlessAborted(answer, signal);
  }

  #settle(id: RequestId): Request | undefined {
    const request = this.#requests.get(id);
    this.#requests.delete(id);
    return request;
  }

  /**
   * An exception means that the core has violated an invariant. The node is closed: pending calls are rejected, and
   * the port is released.
   */
  #dispatch(event: SwimEvent): void {
    try {
      this.#driver.dispatch(event);
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    const failure = isError(error) ? error : new Error(String(error));
    void this.close();
    if (this.#listeners.has('failed')) return this.#listeners.put('failed', { error: failure });
    queueMicrotask(() => {
      throw failure;
    });
  }

  async #close(): Promise<void> {
    this.#parts.signal?.removeEventListener('abort', this.#onAbort);
    this.#driver.stop();
    this.#stalls.stop();
    this.#seeds.stop();
    this.#savePeers();
    this.#broadcasts.close(closedError(this.name));
    this.#calls.close(closedError(this.name));
    this.#queries.stop(`${this.name} was closed`);
    this.#outgoing.rejectAll(closedError(this.name));
    for (const id of [...this.#requests.keys()]) this.#settle(id)?.reject(closedError(this.name));
    this.#listeners.close();
    await Promise.all([this.#sockets.close(), this.#parts.peersFile?.flush()]);
  }
}

/** Catches exceptions of wakes. They run in timers, where no caller could catch them. */
function catching(clock: Clock, onError: (error: unknown) => void): Clock {
  return {
    now: () => clock.now(),
    soon: (run) => clock.soon(run),
    schedule: (at, run) =>
      clock.schedule(at, () => {
        try {
          run();
        } catch (error) {
          onError(error);
        }
      }),
  };
}

function closedError(name: NodeId, details: EngramError['details'] = {}): EngramError {
  return new EngramError('shutting_down', `${name} was closed`, { hint: 'Make a new node with createSwim.', details });
}

/** The signal of the other libraries only aborts their opening, so this cause is easy to overlook. */
function closedBySignalError(name: NodeId, details: EngramError['details'] = {}): EngramError {
  return new EngramError('shutting_down', `${name} was closed by the signal that createSwim was given`, {
    hint: 'To limit only the wait for the cluster, pass the signal to join.',
    details,
  });
}
