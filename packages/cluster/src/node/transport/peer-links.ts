import { setMaxListeners } from 'node:events';
import { EngramError, OptionsError, plusMs, type Clock, type ClusterId, type Log, type NodeId } from '@engram/kernel';
import { beatMs, inStep } from '@engram/kernel/internal/core';
import { backgroundClock } from '@engram/kernel/internal/node';
import {
  type ByteStream,
  type FrameChannel,
  type FrameListener,
  type FrameStream,
  type FrameStreamOptions,
  type FrameStreamStats,
  type PeerIdentity,
  type PeerKeys,
  servePeer,
} from '@engram/peers';
import { type CallHandler, peerHeaders, peerProtocolVersion, serveForwardedCalls } from '@engram/peers/internal/node';
import { ControlLink, type CallProblem, type ControlLinkStats } from './control-link.js';
import { HandshakeTimeouts } from './handshake-timeouts.js';
import { PeerDialer, type Relaying } from './peer-dialer.js';
import { serveRelay } from './relay.js';
import type { Connect } from './tcp.js';

/** A pino logger, or anything with these methods. */
export type PeerLog = Pick<Log, 'info' | 'warn'>;

/** Timeouts and intervals, all in milliseconds. The defaults suit nodes that renew a lease of 2 s. */
export interface PeerTimings {
  /** Timeout for the handshake of a call, including the connection. It grows for a peer that is slow. @default 1500 */
  readonly handshakeMs: number;
  /** Idle timeout of a stream. An idle end sends an empty frame three times as often. @default 1800 */
  readonly idleTimeoutMs: number;
  /** The control stream to a peer is closed after this time without a message. @default 60000 */
  readonly idleMs: number;
  /** Interval of the check for idle streams and changed addresses. @default 900 */
  readonly sweepMs: number;
  /**
   * Maximum backoff after the first failure to reach a peer. It doubles with each further failure. The actual pause
   * is a random part of it.
   * @default 50
   */
  readonly backoffMs: number;
  /** Upper limit of the backoff. @default 2000 */
  readonly backoffMaxMs: number;
  /** A control stream that ends within this time counts as a failure. @default 1000 */
  readonly stableMs: number;
  /** How long queued frames may still be sent after a stream was closed. @default 1000 */
  readonly closeGraceMs: number;
}

const defaultTimings: PeerTimings = {
  handshakeMs: 1_500,
  idleTimeoutMs: 6 * beatMs,
  idleMs: 60_000,
  sweepMs: 3 * beatMs,
  backoffMs: 50,
  backoffMaxMs: 2_000,
  stableMs: 1_000,
  closeGraceMs: 1_000,
};

/** Identity and limits of the links of one node, and the callbacks that receive what other nodes send. */
export interface PeerLinksOptions {
  readonly self: NodeId;
  /** Whether a node has announced that it leaves. That it cannot be reached is then no warning. */
  readonly hasLeft?: (node: NodeId) => boolean;
  /**
   * Undefined while this node belongs to no cluster. It then opens no calls, and callers are asked to try again later.
   */
  readonly clusterId: () => ClusterId | undefined;
  /** Keys with which nodes authenticate each other. @default none: every process that reaches the port may call */
  readonly keys?: PeerKeys | undefined;
  /** Whether a node may call: it belongs to the cluster, or is about to join. @default every node may */
  readonly isExpected?: (node: NodeId) => boolean;
  /** Why the calls of a node are refused, which that node is told. @default none is @internal */
  readonly refusalOf?: (node: NodeId) => string | undefined;
  /** Returns `host:port` of the gRPC port of a node. Undefined if it is not known. */
  readonly addressOf: (node: NodeId) => string | undefined;
  /** Called when no node answers at the address, or a different one does. */
  readonly onNotReached?: (node: NodeId, address: string) => void;
  /** Called when another process or a failure ended a replication stream. The node may have failed. */
  readonly onStreamLost?: (node: NodeId) => void;
  /** Maximum size of a message in either direction: `network.max_message_size`. */
  readonly maxMessageBytes: number;
  readonly log: PeerLog;
  /** Receives complete messages from other nodes, and from this node to itself. Messages may be lost. */
  readonly onControl: (from: NodeId, bytes: Uint8Array) => void;
  /** Receives the events of replication streams. Only `closed` may be called during `openStream` or `send`. */
  readonly replication: {
    /** Result of `openStream`: the stream has this number from now on. */
    opened(peer: NodeId, stream: number): void;
    /** Result of `openStream`: the stream could not be opened. */
    failed(peer: NodeId): void;
    /** Another node has opened a stream. */
    accepted(stream: number, peer: NodeId): void;
    /** One complete frame. Frames arrive in order. */
    received(stream: number, bytes: Uint8Array): void;
    /** A large frame is arriving. */
    receiving(stream: number): void;
    /** Called once for every stream that was opened or accepted, whichever side closed it. No event follows. */
    closed(stream: number): void;
  };
  /** Maximum number of queued bytes on a replication stream. With more, the stream is closed. @default 16 MiB */
  readonly replicationOutboxBytes?: number;
  /**
   * Maximum number of queued bytes of control messages for a peer. With more, the oldest are dropped. @default 1 MiB
   */
  readonly controlOutboxBytes?: number;
  readonly timings?: Partial<PeerTimings>;
  /** Returns a number in [0, 1), which determines the pause between attempts. @default Math.random */
  readonly random?: (() => number) | undefined;
  /** @default the machine's */
  readonly clock?: Clock | undefined;
  /** Milliseconds since 1970, the clock of deadlines. @default the machine's */
  readonly wallClockMs?: (() => number) | undefined;
  /** Opens connections to other nodes. @default TCP connections */
  readonly connect?: Connect | undefined;
  /** @default this node neither uses a relay nor is one @internal */
  readonly relaying?: Relaying | undefined;
}

/** Handler of the requests that other nodes forward. */
export interface ForwardedCalls {
  readonly answer: CallHandler;
  /** Aborts when this node stops. */
  readonly stopping: AbortSignal;
}

/** Counters of a replication stream. */
export interface ReplicationStreamStats extends FrameStreamStats {
  readonly stream: number;
  readonly peer: NodeId;
  readonly role: 'opened' | 'accepted';
}

/** Open connections, streams and calls between this node and its peers. */
export interface PeerLinksStats {
  readonly control: readonly ControlLinkStats[];
  readonly streams: readonly ReplicationStreamStats[];
  /** Number of open calls from other nodes, for control and replication. */
  readonly acceptedCalls: number;
  /** Number of calls that were refused before one of their frames was handled. */
  readonly refusedCalls: number;
  readonly connections: number;
}

/**
 * Maximum number of open calls of one kind from one peer. A peer may open a call again before the loss of its previous connection is
 * detected. A server has eight for requests: small and large ones of clients, comparisons, patterns, provisional writes, the time, purges
 * and backups. A relay carries all of these, to several targets.
 */
const callsOfPeerMax = { replication: 6, register: 6, forwarding: 24, relay: 128 } as const;
type Channel = keyof typeof callsOfPeerMax;
/** How long the accepting end leaves it to the other to replace a stream. Two new ones at once would end each other. */
const replaceAfterMs = 2_500;
const acceptedCallsMax = 1_024;
/** Number of failures to open a stream from which on they are warnings. */
const warnAfterFailures = 4;
/** Maximum number of refused calls that are logged. A refused peer keeps trying. */
const refusalsToLog = 20;

const takesNoConnections: CallProblem = { reason: 'No new connection to it can be opened.', isRefusal: false };

interface ReplicationStream {
  readonly peer: NodeId;
  readonly role: 'opened' | 'accepted';
  readonly frames: FrameStream;
  readonly address: string | undefined;
}

/**
 * Carries bytes between this node and other nodes, without interpreting them. Control messages may
 * be lost. Replication streams have no gaps until they end.
 */
export class PeerLinks {
  readonly dialer: PeerDialer;
  readonly #options: PeerLinksOptions;
  readonly #timings: PeerTimings;
  readonly #control = new Map<NodeId, ControlLink>();
  readonly #streams = new Map<number, ReplicationStream>();
  /** Streams that are being opened. `close` ends them, too. */
  readonly #opening = new Set<FrameStream>();
  readonly #accepted: Readonly<Record<Channel, Map<NodeId, Set<FrameStream>>>> = {
    replication: new Map(),
    register: new Map(),
    forwarding: new Map(),
    relay: new Map(),
  };
  readonly #clock: Clock;
  /** A caller is not known before its handshake, so all share one timeout. */
  readonly #callerTimeouts: HandshakeTimeouts<'any'>;
  readonly #stopSweeping: () => void;
  /** Number of consecutive failures to open a stream, by peer. The map has at most one entry for each node. */
  readonly #refusals = new Map<NodeId, number>();
  /** Where the control message came from that is being handled. */
  #handling: { readonly peer: NodeId; readonly frames: FrameStream } | undefined;
  #forwarded: ForwardedCalls | undefined;
  readonly #awaitAnswered: (() => void)[] = [];
  #acceptedCalls = 0;
  #refusedCalls = 0;
  #refusalsOfOthers = 0;
  #streamsMade = 0;
  #closed = false;
  #admits: (peer: NodeId) => boolean = () => true;

  constructor(options: PeerLinksOptions) {
    this.#options = options;
    this.#timings = { ...defaultTimings, ...options.timings };
    for (const [name, value] of Object.entries(this.#timings)) {
      if (!(value > 0)) throw new OptionsError(`timings.${name}`, 'must be positive');
    }
    const { addressOf, onNotReached, maxMessageBytes, connect, clock = backgroundClock } = options;
    this.#clock = clock;
    this.#callerTimeouts = new HandshakeTimeouts(clock);
    const relaying = options.relaying && {
      ...options.relaying,
      stream: () => this.#streamOptions('replication'),
      changed: (peer: NodeId, via: NodeId | undefined) => this.#routeChanged(peer, via),
    };
    const self = (): PeerIdentity | undefined => this.#self();
    this.dialer = new PeerDialer({ self, addressOf, onNotReached, maxMessageBytes, connect, clock, relaying });
    this.#stopSweeping = inStep(clock, this.#timings.sweepMs, () => {
      this.checkAddresses();
      this.dialer.detours?.sweep();
      this.dialer.closedPorts?.sweep();
    });
  }

  /** Exchanges control messages and entries only with these peers from now on. Requests pass as before. @internal */
  admitOnly(admits: (peer: NodeId) => boolean): void {
    this.#admits = admits;
    const open = [...this.#streams.values()].map(({ frames }) => frames);
    for (const frames of [...this.#opening, ...open]) frames.close('the cluster was recovered');
  }

  /** Ends all connections with a peer, in both directions. @internal */
  disconnect(peer: NodeId, reason: string): void {
    const accepted = Object.values(this.#accepted).flatMap((peers) => [...(peers.get(peer) ?? [])]);
    for (const frames of accepted) frames.close(reason);
    this.dialer.disconnect(peer);
  }

  /** Sets who answers the requests that other nodes forward. Without it, they are refused. */
  answerForwarded(forwarded: ForwardedCalls): void {
    // Each stream of another node listens to it.
    setMaxListeners(0, forwarded.stopping);
    this.#forwarded = forwarded;
  }

  /**
   * Resolves when no other node has a stream for requests to this one. They close theirs when they have all answers, once
   * `stopping` is aborted.
   */
  async forwardedAnswered(): Promise<void> {
    while (this.#accepted.forwarding.size > 0) await new Promise<void>((resolve) => this.#awaitAnswered.push(resolve));
  }

  /**
   * Serves a connection that another node has opened. `from` is its address, for the log. `certified` is the node that its
   * certificate names, if nodes have certificates.
   */
  accept(connection: ByteStream, from: string, certified?: NodeId): void {
    const handshakeMs = this.#callerTimeouts.of('any', this.#timings.handshakeMs);
    servePeer(connection, from, {
      certified,
      self: () => this.#self(),
      accept: (channel, peer, frames) =>
        this.#accept(channel, peer, frames, () => this.#listenerOf(channel, peer, frames)),
      acceptRelay:
        this.#options.relaying &&
        ((peer, frames) =>
          this.#accept('relay', peer, frames, () =>
            serveRelay(frames, this.#clock, (target) => this.dialer.connectFor(target)),
          )),
      onRefused: (error, address) => {
        if (error.code === 'deadline_exceeded') this.#callerTimeouts.timedOut('any', handshakeMs);
        this.#refused(error, address);
      },
      stream: (channel) => ({ ...this.#streamOptions(channel), handshakeMs }),
    });
  }

  /**
   * Sends a message that may be lost: it is dropped if the peer cannot be reached or does not keep up. Never throws.
   * A message to this node itself is delivered after this call has returned.
   *
   * @param isReply Whether it answers the message that `onControl` is handling. It then goes back on the same connection,
   *   where it neither waits behind a lost request of this node nor leaves that direction in need of signs of life.
   */
  sendControl(to: NodeId, bytes: Uint8Array, isReply = false): void {
    if (this.#closed) return;
    if (to === this.#options.self) {
      queueMicrotask(() => {
        if (!this.#closed) this.#options.onControl(to, bytes);
      });
      return;
    }
    if (!this.#admits(to)) return;
    let link = this.#control.get(to);
    if (link === undefined) {
      link = new ControlLink({
        peer: to,
        hasLeft: () => this.#options.hasLeft?.(to) === true,
        dialer: this.dialer,
        stream: this.#streamOptions('register'),
        timings: this.#timings,
        log: this.#options.log,
        received: (payload) => {
          if (this.#admits(to)) this.#options.onControl(to, payload);
        },
        random: this.#options.random ?? Math.random,
        clock: this.#clock,
      });
      this.#control.set(to, link);
    }
    link.send(bytes, isReply && this.#handling?.peer === to ? this.#handling.frames : undefined);
  }

  /** Opens a replication stream. The result is `opened` or `failed`, after this call has returned. */
  openStream(peer: NodeId): void {
    const { replication, self } = this.#options;
    if (peer === self || !this.#admits(peer) || !this.dialer.canCall(peer)) {
      this.#clock.soon(() => replication.failed(peer));
      return;
    }
    const { opened, ...rest } = this.#listener('opened', peer, () => frames, this.dialer.routeTo(peer));
    const frames = this.dialer.call(
      peer,
      { channel: 'replication', stream: this.#streamOptions('replication') },
      {
        ...rest,
        opened: () => {
          this.#opening.delete(frames);
          opened();
        },
      },
    );
    this.#opening.add(frames);
  }

  /**
   * Sends a frame on a replication stream. Does nothing if the stream has ended. A stream is closed if too much is
   * queued on it, or if the frame is too large. Returns whether the next frame can be sent without queueing.
   *
   * @param hasMore Whether another frame for this stream follows at once.
   */
  send(stream: number, bytes: Uint8Array, hasMore = false): boolean {
    const known = this.#streams.get(stream);
    if (known === undefined) return false;
    const outcome = known.frames.send(bytes, hasMore);
    if (outcome === 'too-large') {
      known.frames.fail(
        new EngramError(
          'payload_too_large',
          `A frame of ${bytes.byteLength} bytes is more than the ${this.#options.maxMessageBytes} that a message between nodes may have.`,
          {
            hint: 'Raise network.max_message_size on every node.',
          },
        ),
      );
    }
    return outcome === 'sent';
  }

  /** Closes a stream after the frames that were sent before. Does nothing if the stream has ended. */
  closeStream(stream: number, reason: string): void {
    this.#streams.get(stream)?.frames.close(reason);
  }

  /**
   * Called when a node is alive again or has another address. The next message connects without waiting for the
   * backoff.
   */
  isBack(peer: NodeId): void {
    this.#control.get(peer)?.isBack();
  }

  /** Closes connections to addresses that peers no longer have. This also happens periodically. */
  checkAddresses(): void {
    for (const [peer, link] of this.#control) if (link.tidy(this.dialer.routeTo(peer))) this.#control.delete(peer);
    for (const { peer, address, frames } of [...this.#streams.values()]) {
      const now = this.dialer.routeTo(peer);
      if (address !== undefined && now !== undefined && now !== address) frames.close('the peer has another address');
    }
  }

  /** Why this node cannot call another one. Undefined while it can, and for a node that it does not call. */
  problemWith(node: NodeId): CallProblem | undefined {
    const isClosed = this.dialer.closedPorts?.has(node) === true;
    return this.#control.get(node)?.problem ?? (isClosed ? takesNoConnections : undefined);
  }

  /** Returns the connections and streams that are open now, with their queues, for diagnostics. */
  stats(): PeerLinksStats {
    return {
      control: [...this.#control.values()].map((link) => link.stats()),
      streams: [...this.#streams].map(([stream, { peer, role, frames }]) => ({
        stream,
        peer,
        role,
        ...frames.stats(),
      })),
      acceptedCalls: this.#acceptedCalls,
      refusedCalls: this.#refusedCalls,
      connections: this.dialer.size,
    };
  }

  /**
   * Closes all streams after their queued frames, then all connections. Further calls are refused as `shutting_down`.
   */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#stopSweeping();
    const reason = 'the node is stopping';
    const flushed: (Promise<void> | undefined)[] = [...this.#control.values()].map((link) => link.close(reason));
    const streams = [
      ...this.#opening,
      ...[...this.#streams.values()].map(({ frames }) => frames),
      ...this.#acceptedStreams(),
    ];
    for (const frames of streams) {
      // One that has not opened sends nothing, and its peer may be gone.
      if (frames.open) flushed.push(frames.flushed);
      frames.close(reason);
    }
    await Promise.all(flushed);
    this.dialer.close();
  }

  #routeChanged(peer: NodeId, via: NodeId | undefined): void {
    if (this.#closed) return;
    const { log, relaying } = this.#options;
    if (via === undefined) log.info({ peer }, 'another node is called directly again');
    else log.warn({ peer, via }, 'another node cannot be reached directly, so a third one relays');
    this.checkAddresses();
    this.isBack(peer);
    relaying!.changed(peer, via);
  }

  #self(): PeerIdentity | undefined {
    const clusterId = this.#options.clusterId();
    return clusterId === undefined ? undefined : { clusterId, nodeId: this.#options.self, keys: this.#options.keys };
  }

  #streamOptions(channel: FrameChannel): FrameStreamOptions {
    const {
      maxMessageBytes,
      replicationOutboxBytes = 16 * 1024 * 1024,
      controlOutboxBytes = 1024 * 1024,
    } = this.#options;
    const { handshakeMs, idleTimeoutMs, closeGraceMs } = this.#timings;
    const common = {
      frameBytesMax: maxMessageBytes,
      handshakeMs,
      idleTimeoutMs,
      closeGraceMs,
      clock: this.#clock,
    };
    return channel === 'register'
      ? { ...common, outboxBytesMax: controlOutboxBytes, overflow: 'drop-oldest' }
      : { ...common, outboxBytesMax: replicationOutboxBytes, overflow: 'close' };
  }

  #listenerOf(channel: FrameChannel, peer: NodeId, frames: FrameStream): FrameListener {
    switch (channel) {
      case 'replication':
        if (!this.#admits(peer))
          throw new EngramError('not_ready', `This node is starting, or ${peer} has missed a recovery.`);
        return this.#listener('accepted', peer, () => frames);
      case 'register': {
        const source = { peer, frames };
        const received = (payload: Uint8Array): void => {
          if (!this.#admits(peer)) return;
          this.#handling = source;
          this.#options.onControl(peer, payload);
          this.#handling = undefined;
        };
        return { received, closed: () => undefined };
      }
      case 'forwarding': {
        if (this.#forwarded === undefined)
          throw new EngramError('unavailable', 'This node does not serve requests from other nodes yet.');
        const { wallClockMs } = this.#options;
        return serveForwardedCalls(frames, {
          ...this.#forwarded,
          peer,
          metadata: this.#forwardedBy(peer),
          ...(wallClockMs && { wallClockMs }),
        });
      }
    }
  }

  #accept(channel: Channel, peer: NodeId, frames: FrameStream, listenerOf: () => FrameListener): FrameListener {
    if (this.#closed) throw new EngramError('shutting_down', 'The node is stopping.');
    const refusal = this.#options.refusalOf?.(peer);
    if (refusal !== undefined) throw new EngramError('invalid_argument', refusal);
    if (this.#options.isExpected?.(peer) === false) {
      throw new EngramError('unavailable', `${peer} is not a node of this cluster, and is unknown to membership.`, {
        hint: 'A node that joins is known a moment later. Check that no other process uses the address of a node.',
      });
    }
    const ofPeer = this.#accepted[channel].get(peer) ?? new Set();
    if (ofPeer.size >= callsOfPeerMax[channel] || this.#acceptedCalls >= acceptedCallsMax) {
      throw new EngramError(
        'overloaded',
        `${peer} has ${ofPeer.size} calls open and all nodes together ${this.#acceptedCalls}; no more are taken.`,
        {
          hint: 'Check that no two processes use this node id.',
        },
      );
    }
    const listener = listenerOf();
    this.#accepted[channel].set(peer, ofPeer.add(frames));
    this.#acceptedCalls += 1;
    return {
      ...listener,
      closed: (end) => {
        ofPeer.delete(frames);
        if (ofPeer.size === 0) this.#accepted[channel].delete(peer);
        if (this.#accepted.forwarding.size === 0) for (const answered of this.#awaitAnswered.splice(0)) answered();
        this.#acceptedCalls -= 1;
        listener.closed(end);
      },
    };
  }

  /** The peer was authenticated when the stream began, so its calls do not carry these fields. */
  #forwardedBy(peer: NodeId): Readonly<Record<string, string>> {
    return {
      [peerHeaders.forwardedBy]: peer,
      [peerHeaders.node]: peer,
      [peerHeaders.cluster]: this.#options.clusterId() ?? '',
      [peerHeaders.protocol]: String(peerProtocolVersion),
    };
  }

  /**
   * The stream to a node that is down is retried without end, so only the 1st, 2nd, 4th, 8th … failure is logged. The
   * first ones are normal while the nodes of a cluster start.
   */
  #notOpened(peer: NodeId, reason: string): void {
    const times = (this.#refusals.get(peer) ?? 0) + 1;
    this.#refusals.set(peer, times);
    if (!Number.isInteger(Math.log2(times))) return;
    const level = times < warnAfterFailures || this.#options.hasLeft?.(peer) ? 'info' : 'warn';
    this.#options.log[level]({ peer, reason, times }, 'could not open a replication stream');
  }

  #listener(
    role: 'opened' | 'accepted',
    peer: NodeId,
    frames: () => FrameStream,
    address?: string,
  ): Required<Pick<FrameListener, 'opened' | 'received' | 'receiving' | 'draining' | 'closed'>> {
    const { replication, log, onStreamLost } = this.#options;
    let stream: number | undefined;
    let cancelReplacement: (() => void) | undefined;
    return {
      opened: () => {
        stream = this.#streamsMade += 1;
        this.#refusals.delete(peer);
        this.#streams.set(stream, { peer, role, frames: frames(), address });
        if (role === 'opened') replication.opened(peer, stream);
        else replication.accepted(stream, peer);
      },
      received: (payload) => replication.received(stream!, payload),
      receiving: () => replication.receiving(stream!),
      // Entries flow during the handshake of the next stream. Replication closes this one when that is open.
      draining: () => {
        const at = plusMs(this.#clock.now(), role === 'opened' ? 0 : replaceAfterMs);
        cancelReplacement = this.#clock.schedule(at, () => this.openStream(peer));
      },
      closed: (end) => {
        cancelReplacement?.();
        this.#opening.delete(frames());
        if (end.by === 'failure') {
          if (stream === undefined) this.#notOpened(peer, end.reason);
          else if (!this.#options.hasLeft?.(peer))
            log.warn({ peer, stream, reason: end.reason }, 'lost a replication stream');
        }
        if (end.by === 'failure' && stream !== undefined) onStreamLost?.(peer);
        if (stream !== undefined) {
          this.#streams.delete(stream);
          replication.closed(stream);
        } else if (role === 'opened') replication.failed(peer);
      },
    };
  }

  *#acceptedStreams(): Iterable<FrameStream> {
    for (const peers of Object.values(this.#accepted)) for (const streams of peers.values()) yield* streams;
  }

  #refused(error: EngramError, address: string): void {
    // The other node tries again, and succeeds once this one belongs to the cluster, or has started again.
    if (error.code === 'not_ready' || error.code === 'shutting_down') return;
    this.#refusedCalls += 1;
    // A new disk reaches itself at the address of the member that it replaces. It logs that once, as the caller.
    if (error.details['theirs'] === this.#options.self) return;
    if (++this.#refusalsOfOthers <= refusalsToLog)
      this.#options.log.warn(
        { address, code: error.code, reason: error.message },
        'a call of another node was refused',
      );
  }
}
