import {
  Driver,
  EngramError,
  nearest,
  parseNodeId,
  plusMs,
  describeValue,
  unreachable,
  wrongArgument,
  type Clock,
  type ClusterId,
  type NodeId,
  type Random,
} from '@engram/kernel';
import { checkSignal, inContextOfCaller, onAbort, printable } from '@engram/kernel/internal/node';
import { isError } from '@engram/kernel/internal/realms';
import { unlessAborted, type ServiceHost } from '@engram/kernel/node';
import { withEpoch } from '../core/deprecated.js';
import {
  SwimCore,
  type Address,
  type MemberChange as CoreMemberChange,
  type IdConflict,
  type Namesake,
  type ProbeOutcome,
  type RequestId,
  type StreamId,
  type SwimEffect,
  type SwimEvent,
  type SwimOptions,
} from '../core/index.js';
import { BroadcastDriver } from './broadcast-driver.js';
import { bytesOf, callOptionsOf, isSelected, nameOf, queryOptionsOf, wellFormed } from './call-arguments.js';
import { CallDriver } from './call-driver.js';
import { ChangeFeed } from './change-feed.js';
import type { DatagramGuard } from './datagram-guard.js';
import type { GenerationFile } from './generation-file.js';
import { EventLoopStalls, type StallOptions } from './event-loop-stalls.js';
import { Histogram } from './histogram.js';
import type { HostResolver } from './host-resolver.js';
import type { KnownPeersFile } from './known-peers-file.js';
import { MemberViews, type MetadataCodec, type SwimMember, type SwimMembers } from './member-view.js';
import { callIsolated, EventDispatcher } from './event-dispatcher.js';
import { FormerMembers } from './former-members.js';
import { OutgoingMessages } from './outgoing-messages.js';
import { RejectionLog, type RejectionReason } from './rejection-log.js';
import { RoundTrips } from './round-trips.js';
import { SeedDriver } from './seed-driver.js';
import { checkSeeds, type Seeds } from './seeds.js';
import { stallWarning, StallWarnings } from './stall-warning.js';
import {
  swimEventTypes,
  type Change,
  type MemberChange,
  type MemberChangeType,
  type MessageEvent,
  type SwimEvents,
  type SwimEventType,
} from './swim-events.js';
import { rttBoundsSeconds, swimMetrics, type SwimMetrics } from './swim-metrics.js';
import type { Joined, Payload, SwimNode, Waiting } from './swim-node.js';
import type { QueryOptions, QueryResult, RequestHandler, RequestOptions, SwimRequests } from './swim-requests.js';
import type { TcpTransport } from './tcp-transport.js';
import type { UdpTransport } from './udp-transport.js';

/** The part of the UDP transport that a node uses. */
export type Datagrams = Pick<
  UdpTransport,
  'port' | 'received' | 'reaches' | 'send' | 'countUnresolved' | 'counters' | 'close'
>;
/** The part of the TCP transport that a node uses. */
export type Streams = Pick<TcpTransport, 'received' | 'open' | 'send' | 'end' | 'counters' | 'close'> &
  Partial<Pick<TcpTransport, 'keep'>>;

/** The parts that `createSwim` assembles. */
export interface SwimParts<M> {
  readonly host: ServiceHost;
  readonly cluster: ClusterId;
  readonly clusterId: string | undefined;
  readonly name: NodeId;
  readonly address: Address;
  readonly generation: number;
  readonly metadata: Uint8Array;
  readonly codec: MetadataCodec<M>;
  readonly options: SwimOptions;
  readonly random: Random;
  readonly clock: Clock;
  readonly udp: Datagrams;
  readonly tcp: Streams;
  readonly datagrams: DatagramGuard;
  readonly hosts: HostResolver;
  readonly seeds: Seeds;
  readonly peersFile: KnownPeersFile | undefined;
  readonly knownPeers: readonly Address[];
  readonly isClusterNode: boolean;
  readonly generationFile: Pick<GenerationFile, 'raise'> | undefined;
  /** How stalls of the event loop are measured. */
  readonly stalls: Pick<StallOptions, 'loopDelay' | 'afterPoll'>;
  readonly onHandlerError?: ((error: unknown) => void) | undefined;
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
export class SwimDriver<M> implements SwimNode<M>, SwimRequests<M> {
  readonly cluster: ClusterId;
  readonly name: NodeId;
  readonly address: Address;
  readonly port: number;
  readonly #parts: SwimParts<M>;
  readonly #core: SwimCore;
  readonly #driver: Driver<SwimEvent, SwimEffect>;
  readonly #calls: CallDriver;
  readonly #outgoing: OutgoingMessages;
  readonly #broadcasts: BroadcastDriver;
  readonly #stallWarnings = new StallWarnings();
  readonly #roundTrips = new RoundTrips();
  readonly #formerMembers = new FormerMembers();
  readonly #stalls: EventLoopStalls;
  readonly #views: MemberViews<M>;
  readonly #outbox: EventDispatcher<SwimEvents<M>>;
  readonly #listeners = new Map<SwimEventType, Set<(event: never) => void>>();
  readonly #feeds = new Set<ChangeFeed<Change<M>>>();
  readonly #requests = new Map<RequestId, Request>();
  readonly #seeds: SeedDriver;
  /** Cancels each stream that waits for a name lookup. */
  readonly #opening = new Map<StreamId, () => void>();
  readonly #rejections: RejectionLog;
  readonly #rejected = new Map<string, number>();
  readonly #probes: Record<ProbeOutcome, number> = { acked: 0, 'acked-by-relay': 0, 'acked-by-stream': 0, failed: 0 };
  readonly #rttSeconds = new Histogram(rttBoundsSeconds);
  #nextRequest: RequestId = 1;
  #isolated = false;
  #resyncs = 0;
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
    const { cluster, clusterId, name, address, generation, metadata, options, random, udp, tcp } = parts;
    this.#parts = parts;
    this.cluster = cluster;
    this.name = name;
    this.address = address;
    this.port = udp.port;
    this.#views = new MemberViews(parts.codec);
    this.#outbox = new EventDispatcher(
      (type, event) => this.#deliver(type, event),
      () => this.#endFeedsWhenClosed(),
      (run) => parts.clock.soon(run),
    );
    this.#rejections = new RejectionLog(parts.clock, (event) => this.#outbox.put('rejected', event));
    this.#core = new SwimCore(
      { cluster, ...(clusterId !== undefined && { clusterId }), id: name, address, generation, metadata },
      random,
      options,
    );
    this.#stalls = new EventLoopStalls(parts.clock, {
      ...parts.stalls,
      stallMs: this.#core.options.stallMs,
      received: () => udp.received + tcp.received,
      onStalled: (ms) => this.#dispatch({ kind: 'loop-stalled', ms }),
      onDrained: () => this.#dispatch({ kind: 'inbound-drained' }),
    });
    this.#calls = new CallDriver({
      cluster,
      membership: this.#core,
      clock: catching(parts.clock, (error) => this.#fail(error)),
      open: (stream, to, frame) => this.#openStream(stream, to, frame),
      keep: (stream) => tcp.keep?.(stream),
      send: (stream, frame) => tcp.send(stream, frame),
      end: (stream) => this.#closeStream(stream),
      sendAlone: (to, bytes, signal) => this.#outgoing.sendAlone(to, bytes, signal),
      onMessage: (from, bytes) => this.#outbox.put('message', { from, bytes, reliable: true }),
      onRejected: (reason, from) => this.reject(reason, from),
      onHandlerError: parts.onHandlerError,
      onError: (error) => this.#fail(error),
    });
    this.#outgoing = new OutgoingMessages({
      core: this.#core,
      calls: this.#calls,
      clock: parts.clock,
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
      onFailed: (failure) => this.#outbox.put('seed-failed', failure),
    });
    if (parts.peersFile) this.on('change', () => this.#savePeers());
    this.#broadcasts = new BroadcastDriver({
      membership: this.#core,
      calls: this.#calls,
      clock: catching(parts.clock, (error) => this.#fail(error)),
      // Two nodes that one simulated process creates in turn have the same `random`.
      random: random.fork(`broadcasts ${generation}`),
      request: (eventOf) => this.#request(eventOf, undefined),
      onBroadcast: (event) => this.#tell('broadcast', event),
      onMissed: (from) => this.#tell('broadcasts-missed', { from }),
      onError: (error) => this.#fail(error),
    });
    parts.signal?.addEventListener('abort', this.#onAbort, { once: true });
    this.#driver = new Driver(
      this.#core,
      catching(this.#stalls.clock, (error) => this.#fail(error)),
      (effect) => this.#perform(effect),
    );
  }

  get host(): ServiceHost {
    return this.#parts.host;
  }

  get members(): SwimMembers<M> {
    return this.#views.view(this.#core.view());
  }

  get clusterId(): string | undefined {
    return this.#core.clusterId;
  }

  get self(): SwimMember<M> {
    return this.#views.member(this.#core.self());
  }

  async findIdConflict({ signal }: Waiting = {}): Promise<IdConflict<M | undefined> | undefined> {
    this.#checkOpen(signal);
    await this.#seeds.resolve(signal);
    const found = await this.#request<IdConflict | undefined>(
      (request) => ({ kind: 'check-id-conflict', request }),
      signal,
    );
    return found && withEpoch({ ...found, metadata: this.#views.read(found.metadata).metadata });
  }

  async findNamesake(options?: Waiting): Promise<Namesake | undefined> {
    const found = await this.findIdConflict(options);
    return found && { address: found.address, epoch: found.generation };
  }

  async supersede({ generation }: Pick<IdConflict, 'generation'>, { signal }: Waiting = {}): Promise<void> {
    this.#checkOpen(signal);
    return this.#request((request) => ({ kind: 'supersede', request, generation }), signal);
  }

  async join(first: readonly string[] | Waiting = {}, second: Waiting = {}): Promise<Joined> {
    if (typeof first === 'string')
      throw wrongArgument(`join takes a list of peers; write join([${describeValue(first)}])`);
    const [seeds, { signal }] = Array.isArray(first) ? [first, second] : [undefined, first as Waiting];
    this.#checkOpen(signal);
    if (seeds) checkSeeds(seeds);
    return unlessAborted(this.#seeds.join(seeds), signal);
  }

  async leave({ signal }: Waiting = {}): Promise<{ readonly confirmed: number }> {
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
    const flush = (): ReturnType<typeof announce> => this.#broadcasts.drain(deadline)?.then(announce) ?? announce();
    return this.#calls.drain(leaveTimeoutMs)?.then(flush) ?? flush();
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const isTakingPart = this.#core.phase === 'joined' || this.#core.phase === 'leaving';
    if (!this.#closing && isTakingPart) await this.leave().catch(() => undefined);
    await this.close();
  }

  changes({ signal }: Waiting = {}): AsyncIterableIterator<Change<M>> {
    if (signal !== undefined && !(signal instanceof AbortSignal))
      throw wrongArgument(`the signal of changes is an AbortSignal, not ${describeValue(signal)}`);
    const feed: ChangeFeed<Change<M>> = new ChangeFeed<Change<M>>(
      this.#core.view().version,
      () => this.#resync(),
      () => {
        this.#feeds.delete(feed);
        stopListening();
      },
      this.#parts.changesBufferMax,
    );
    const stopListening = onAbort(signal, () => feed.end());
    this.#feeds.add(feed);
    if (signal?.aborted || this.#closing) feed.end();
    return feed;
  }

  on<T extends SwimEventType>(type: T, listener: (event: SwimEvents<M>[T]) => void): () => void {
    if (!Object.hasOwn(swimEventTypes, type)) {
      const types = Object.keys(swimEventTypes);
      throw new EngramError('invalid_argument', `there is no event ${describeValue(type)}`, {
        hint: `Listen to ${nearest(String(type), types) ?? `one of ${types.join(', ')}`}.`,
      });
    }
    if (typeof listener !== 'function')
      throw wrongArgument(`on('${type}', …) takes the function to call, not ${describeValue(listener)}`);
    const listeners = this.#listeners.get(type) ?? new Set();
    this.#listeners.set(type, listeners);
    // Registering a listener twice gives two registrations, each of which is removed separately.
    const own = inContextOfCaller(listener);
    listeners.add(own);
    return () => void listeners.delete(own);
  }

  onMessage(listener: (message: MessageEvent) => void): () => void {
    return this.on('message', listener);
  }

  async setMetadata(metadata: M, { signal }: Waiting = {}): Promise<void> {
    this.#checkOpen(signal);
    const bytes = bytesOf(this.#parts.codec.encode(metadata));
    // A cluster node publishes only changes of its condition, which the others need most when it is in trouble.
    const isUrgent = this.#parts.isClusterNode;
    return this.#request((request) => ({ kind: 'set-metadata', request, bytes, isUrgent }), signal);
  }

  async setClusterId(clusterId: string, { signal }: Waiting = {}): Promise<void> {
    this.#checkOpen(signal);
    return this.#request((request) => ({ kind: 'set-cluster-id', request, clusterId }), signal);
  }

  async broadcast(topic: string, payload: Payload, { signal }: Waiting = {}): Promise<void> {
    this.#checkOpen(signal);
    return this.#broadcasts.broadcast(wellFormed('topic', topic), bytesOf(payload), signal);
  }

  async send(
    to: string,
    payload: Payload,
    { signal, reliable = true }: Waiting & { readonly reliable?: boolean } = {},
  ): Promise<void> {
    this.#checkOpen(signal);
    const id = parseNodeId(to);
    const bytes = bytesOf(payload);
    if (reliable) return this.#outgoing.send(id, bytes, signal);
    return this.#request((request) => ({ kind: 'send-message', request, to: id, bytes, reliable }), signal);
  }

  async request(
    member: string | { readonly name: string },
    payload: Payload,
    options: RequestOptions = {},
  ): Promise<Uint8Array> {
    const checked = callOptionsOf('request', options);
    this.#checkOpen(checked.signal, { mayHaveRun: false });
    return this.#calls.call(nameOf(member), bytesOf(payload), checked);
  }

  handle(handler: RequestHandler, options: { readonly topic?: string } = {}): () => void {
    return this.#calls.handlers.add(handler, options);
  }

  async query(payload: Payload, options: QueryOptions<M> = {}): Promise<QueryResult> {
    const checked = queryOptionsOf(options);
    this.#checkOpen(checked.signal, { mayHaveRun: false });
    const names = this.members.reachable.filter((member) => isSelected(member, options)).map(({ name }) => name);
    const result = await this.#calls.query(names, bytesOf(payload), checked);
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

  async forget(name: string, { signal }: Waiting = {}): Promise<void> {
    this.#checkOpen(signal);
    const id = parseNodeId(name);
    return this.#request((request) => ({ kind: 'forget', request, id }), signal);
  }

  metrics(): SwimMetrics {
    return swimMetrics(
      this.#core.stats(),
      {
        viewVersion: this.#core.view().version,
        isolated: this.#isolated,
        probes: { ...this.#probes },
        rttSeconds: this.#rttSeconds.snapshot(),
        datagrams: this.#parts.udp.counters(),
        streams: this.#parts.tcp.counters(),
        rejected: this.#rejected,
        resyncs: this.#resyncs,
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
  }

  /** Called by the transport when a frame arrives. */
  receiveFrame(stream: StreamId, from: Address, bytes: Uint8Array): void {
    if (this.#calls.takesFrame(stream, from, bytes)) return;
    this.#stalls.beforeInput();
    this.#dispatch({ kind: 'stream-received', stream, from, bytes });
  }

  /** Called by the transport when a stream has ended and the core did not close it. */
  streamClosed(stream: StreamId, reason: string): void {
    if (!this.#calls.takesClose(stream, reason)) this.#dispatch({ kind: 'stream-closed', stream, reason });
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
        return this.#sendDatagram(effect.to, effect.bytes);
      case 'open-stream':
        return this.#openStream(effect.stream, effect.to, effect.bytes);
      case 'send-stream':
        return this.#parts.tcp.send(effect.stream, effect.bytes);
      case 'close-stream':
        return this.#closeStream(effect.stream);
      case 'resolve-seeds':
        return this.seedsChanged();
      case 'persist-generation':
        return this.#persistGeneration(effect.generation);
      case 'cluster-id-learned':
        return this.#outbox.put('cluster-id', { clusterId: effect.clusterId });
      case 'isolated':
      case 'rejoined':
        return this.#setIsolated(effect.kind);
      case 'refuted':
        return this.#refuted(effect);
      case 'superseded':
        this.#stopCalls(`a newer process runs as ${this.name}`);
        return this.#outbox.put('superseded', withEpoch({ generation: effect.generation, address: effect.address }));
      case 'health-changed':
        return this.#outbox.put('health', { score: effect.score });
      case 'broadcast-received':
        // The original comes in a batch.
        if (effect.isCopy) return;
        return this.#outbox.put('broadcast', {
          from: effect.from,
          topic: effect.topic,
          bytes: printable(effect.bytes),
        });
      case 'message-received':
        return this.#outbox.put('message', {
          from: effect.from,
          bytes: printable(effect.bytes),
          reliable: effect.reliable,
        });
      case 'probe-finished':
        return this.#countProbe(effect.member, effect.outcome, effect.rttMs);
      case 'rejected':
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
    if (ms === undefined) return this.#outbox.put('refuted', { incarnation, by });
    const stall = { ms, message: stallWarning(this.name, ms, this.#core.options) };
    // The stalls of a simulated machine, which brings its own measurement, are not those of this process.
    if (!this.#listeners.get('refuted')?.size && !this.#parts.stalls.loopDelay) this.#stallWarnings.warn(stall);
    this.#outbox.put('refuted', { incarnation, by, stall });
  }

  #stopCalls(reason: string): void {
    this.#broadcasts.stop(new EngramError('shutting_down', reason));
    this.#calls.stop(reason);
    this.#outgoing.rejectAll(new EngramError('shutting_down', reason));
  }

  #memberChanged(change: CoreMemberChange): void {
    const { kind, member, version } = change;
    if (kind === 'member-joined' || kind === 'member-restarted') this.#parts.hosts.started(member.address);
    this.#roundTrips.memberChanged(change);
    // The calls of a node that is leaving end once it has left.
    if (member.id !== this.name) this.#calls.memberChanged(member);
    this.#broadcasts.memberChanged(change);
    if (this.#isOfFormerMember(change)) return;
    const type = kind.slice('member-'.length) as MemberChangeType;
    this.#outbox.put('change', { type, member: this.#views.member(member), version });
  }

  /** A cluster node gets every change, because its roster may name a member that left while the node was down. */
  #isOfFormerMember(change: CoreMemberChange): boolean {
    if (this.#parts.isClusterNode || change.member.id === this.name) return false;
    const now = this.#parts.clock.now();
    return this.#formerMembers.concerns(change, this.#core.stateAgeMs(change.member.id, now), now);
  }

  #deliver<T extends SwimEventType>(type: T, event: SwimEvents<M>[T]): void {
    // A change is delivered to listeners of its type, then to listeners of `change`, then to iterators.
    if (type === 'change') this.#tell((event as MemberChange<M>).type, event);
    this.#tell(type, event);
    if (type === 'change') for (const feed of this.#feeds) feed.push(event as MemberChange<M>);
  }

  #tell(type: SwimEventType, event: unknown): void {
    for (const listener of [...(this.#listeners.get(type) ?? [])]) callIsolated(listener, event as never);
  }

  #resync(): Change<M> {
    this.#resyncs += 1;
    const { members } = this;
    return { type: 'resync', member: this.self, members, version: members.version };
  }

  #sendDatagram(to: Address, bytes: Uint8Array): void {
    const { hosts, udp, datagrams } = this.#parts;
    hosts.forDatagram(to, (endpoint) =>
      endpoint ? udp.send(endpoint.host, endpoint.port, datagrams.seal(bytes)) : udp.countUnresolved(),
    );
    this.#broadcasts.advance();
  }

  #openStream(stream: StreamId, to: Address, bytes: Uint8Array): void {
    const { hosts, tcp } = this.#parts;
    const cancel = hosts.forStream(to, (endpoint) => {
      this.#opening.delete(stream);
      if (endpoint) tcp.open(stream, to, endpoint.host, endpoint.port, bytes);
      else this.streamClosed(stream, `${to} cannot be resolved`);
    });
    if (cancel) this.#opening.set(stream, cancel);
  }

  #closeStream(stream: StreamId): void {
    this.#opening.get(stream)?.();
    if (!this.#opening.delete(stream)) this.#parts.tcp.end(stream);
  }

  #setIsolated(kind: 'isolated' | 'rejoined'): void {
    this.#isolated = kind === 'isolated';
    this.#outbox.put(kind, {});
  }

  #countProbe(member: NodeId, outcome: ProbeOutcome, rttMs: number): void {
    this.#probes[outcome] += 1;
    if (outcome !== 'acked') return;
    this.#rttSeconds.observe(rttMs / 1_000);
    this.#roundTrips.observe(member, rttMs);
  }

  #persistGeneration(generation: number): void {
    this.#parts.generationFile?.raise(generation).catch((error: unknown) => {
      this.#outbox.put('generation-not-kept', { generation, error });
      this.#outbox.put('epoch-not-kept', { epoch: generation, error });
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
    if (this.#listeners.get('failed')?.size) return this.#outbox.put('failed', { error: failure });
    queueMicrotask(() => {
      throw failure;
    });
  }

  async #close(): Promise<void> {
    this.#parts.signal?.removeEventListener('abort', this.#onAbort);
    this.#driver.stop();
    this.#stalls.stop();
    this.#seeds.stop();
    this.#parts.hosts.stop();
    this.#savePeers();
    this.#opening.clear();
    this.#broadcasts.close(closedError(this.name));
    this.#calls.close(closedError(this.name));
    this.#outgoing.rejectAll(closedError(this.name));
    for (const id of [...this.#requests.keys()]) this.#settle(id)?.reject(closedError(this.name));
    if (this.#outbox.isEmpty) for (const feed of this.#feeds) feed.end();
    await Promise.all([this.#parts.udp.close(), this.#parts.tcp.close(), this.#parts.peersFile?.flush()]);
  }

  /** Events from before the closing are still delivered. */
  #endFeedsWhenClosed(): void {
    if (this.#closing) for (const feed of this.#feeds) feed.end();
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
