import { nowMs, type Clock, type ClusterId, type NodeId } from '@engram/kernel';
import { backgroundClock } from '@engram/kernel/internal/node';
import {
  type ByteStream,
  type CloseReason,
  type FrameListener,
  type FrameStream,
  type FrameStreamOptions,
  type PeerCall,
  type PeerIdentity,
  callPeer,
} from '@engram/peers';
import { ClosedPorts } from './closed-ports.js';
import { Detours, type DetourPorts } from './detours.js';
import { HandshakeTimeouts } from './handshake-timeouts.js';
import { Tunnel } from './relay.js';
import { connectTcp, type Connect } from './tcp.js';

/** For a call that names no timeout. */
const usualHandshakeMs = 2_000;

/** `late`: the machine has accepted the connection, and the process has not answered in time. */
type ProbeOutcome = 'answered' | 'late' | 'not-accepted';

/** What a node needs to reach another through a third one, and to be that third one. @internal */
export interface Relaying extends Omit<DetourPorts, 'clock' | 'addressOf' | 'notReached' | 'probe'> {
  /** Opens a connection without encryption, because those that pass a relay have their own. */
  readonly connectPlain: Connect;
  /** Encrypts a connection that passes a relay. @default nodes do not encrypt */
  readonly encrypt?: ((tunnel: ByteStream, address: string, node: NodeId) => ByteStream) | undefined;
  /** The peers that run and take no new connection have changed. */
  portsClosed?(peers: readonly NodeId[]): void;
}

/** How streams to other nodes are opened. */
export interface PeerDialerOptions {
  /** The identity of this node. Undefined while it belongs to no cluster. */
  readonly self: () => PeerIdentity | undefined;
  /** Returns `host:port` of the gRPC port of a node. Undefined if it is not known. */
  readonly addressOf: (node: NodeId) => string | undefined;
  /** Called when no node answers at that address, or a different one does. */
  readonly onNotReached?: ((node: NodeId, address: string) => void) | undefined;
  /** The largest frame in either direction, in bytes. */
  readonly maxMessageBytes: number;
  /** @default a TCP connection */
  readonly connect?: Connect | undefined;
  /** @default the machine's */
  readonly clock?: Clock | undefined;
  /** `stream` has the limits of probes and of streams to a relay. @default nodes are only called directly @internal */
  readonly relaying?: (Relaying & { readonly stream: () => FrameStreamOptions }) | undefined;
}

/**
 * Opens streams to other nodes. Each has a connection of its own: leases must not wait behind replication, and requests
 * behind neither of them.
 */
export class PeerDialer {
  /** Undefined without `relaying`. @internal */
  readonly detours: Detours | undefined;
  /** Undefined without `relaying`. @internal */
  readonly closedPorts: ClosedPorts | undefined;
  readonly #options: PeerDialerOptions;
  readonly #clock: Clock;
  readonly #timeouts: HandshakeTimeouts<NodeId>;
  readonly #connections = new Map<ByteStream, NodeId>();
  #isClosed = false;

  constructor(options: PeerDialerOptions) {
    const { clock = backgroundClock } = options;
    this.#options = options;
    this.#clock = clock;
    this.#timeouts = new HandshakeTimeouts(clock);
    this.detours =
      options.relaying &&
      new Detours({
        ...options.relaying,
        clock,
        addressOf: options.addressOf,
        notReached: (peer, address) => options.onNotReached?.(peer, address),
        probe: (peer, via, done) => this.#probe(peer, via, (outcome) => done(outcome === 'answered')),
      });
    const { relaying } = options;
    this.closedPorts =
      relaying &&
      new ClosedPorts({
        clock,
        running: () => relaying.relays(),
        isCalledDirectly: (peer) => !relaying.isGone(peer) && this.detours?.via(peer) === undefined,
        probe: (peer, done) => this.#probe(peer, undefined, (outcome) => done(outcome !== 'not-accepted')),
        changed: (peers) => relaying.portsClosed?.(peers),
      });
  }

  /** Number of connections, including those that are being opened. */
  get size(): number {
    return this.#connections.size;
  }

  /** Address of a node. Undefined if it is not known. */
  addressOf(node: NodeId): string | undefined {
    return this.#options.addressOf(node);
  }

  /** The address of a node, and the relay to it if there is one. Streams are opened again when it changes. @internal */
  routeTo(node: NodeId): string | undefined {
    const [address, via] = [this.addressOf(node), this.detours?.via(node)];
    return address === undefined || via === undefined ? address : `${address} through ${via}`;
  }

  /** Whether this node can call another one: it belongs to a cluster, and knows the address. */
  canCall(peer: NodeId): boolean {
    return !this.#isClosed && this.#options.self() !== undefined && this.addressOf(peer) !== undefined;
  }

  /** Calls a node. Must only be used if `canCall` is true. */
  call(peer: NodeId, call: Pick<PeerCall, 'channel' | 'stream'>, listener: FrameListener): FrameStream {
    const address = this.addressOf(peer)!;
    const relay = this.detours?.via(peer);
    const via = relay !== undefined && this.canCall(relay) ? relay : undefined;
    let isOpen = false;
    return this.#call(peer, via, call, {
      ...listener,
      opened: () => {
        isOpen = true;
        if (via === undefined) this.detours?.reached(peer);
        this.closedPorts?.reached(peer);
        listener.opened?.();
      },
      closed: (end) => {
        if (!isOpen && end.by !== 'us') this.#options.onNotReached?.(peer, address);
        listener.closed(end);
        if (isOpen || !isUnanswered(end)) return;
        this.detours?.failed(peer, relay);
        // The other channels try again by themselves.
        if (call.channel === 'forwarding') this.closedPorts?.check(peer);
      },
    });
  }

  /** Opens a plain connection to a node, for another node that this one relays. @internal */
  connectFor(target: NodeId): ByteStream | undefined {
    if (!this.canCall(target)) return undefined;
    this.closedPorts?.suspect(target);
    return this.#keep(target, this.#options.relaying!.connectPlain(this.addressOf(target)!, target));
  }

  /** A dialer that calls one address directly, as a node of a former cluster. @internal */
  underId(clusterId: ClusterId, address: string): PeerDialer {
    const { maxMessageBytes, connect, clock } = this.#options;
    const self = this.#options.self();
    return new PeerDialer({
      self: () => self && { ...self, clusterId },
      addressOf: () => address,
      maxMessageBytes,
      connect,
      clock,
    });
  }

  /** Closes the connections to one node, even those in use. @internal */
  disconnect(peer: NodeId): void {
    for (const [connection, to] of this.#connections) if (to === peer) connection.destroy();
  }

  /** Closes the connections, even those in use. No other one can be opened. */
  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections.keys()) connection.destroy();
  }

  #call(
    peer: NodeId,
    via: NodeId | undefined,
    { channel, stream }: Pick<Parameters<typeof callPeer>[1], 'channel' | 'stream'>,
    listener: FrameListener,
    onLate?: () => void,
  ): FrameStream {
    const { self, maxMessageBytes, connect = connectTcp } = this.#options;
    const connection = via === undefined ? connect(this.addressOf(peer)!, peer) : this.#tunnel(peer, via);
    // Through a relay, two TLS handshakes follow each other.
    const handshakes = via !== undefined && self()!.keys?.encryption ? 2 : 1;
    const handshakeMs = handshakes * this.#timeouts.of(peer, stream?.handshakeMs ?? usualHandshakeMs);
    const call = { channel, self: self()!, peer, stream: { frameBytesMax: maxMessageBytes, ...stream, handshakeMs } };
    const sinceMs = nowMs(this.#clock);
    let isOpen = false;
    return callPeer(this.#keep(peer, connection), call, {
      ...listener,
      opened: () => {
        isOpen = true;
        this.#timeouts.succeeded(peer, nowMs(this.#clock) - sinceMs);
        listener.opened?.();
      },
      closed: (end) => {
        // The kernel of a starved peer still accepts connections. A longer wait for one that is cut off would only delay the next attempt.
        const isConnected = 'connecting' in connection && connection.connecting === false;
        if (!isOpen && isConnected && end.error?.code === 'deadline_exceeded') {
          this.#timeouts.timedOut(peer, handshakeMs);
          onLate?.();
        }
        listener.closed(end);
      },
    });
  }

  #tunnel(peer: NodeId, via: NodeId): ByteStream {
    const { stream, encrypt } = this.#options.relaying!;
    // A frame of the largest size may follow others that still wait.
    const limits = { ...stream(), outboxBytesMax: 2 * this.#options.maxMessageBytes + 2 ** 20 };
    const tunnel = Tunnel.to(peer, this.#clock, (listener) => {
      const opened = (): void => {
        this.closedPorts?.suspect(peer);
        listener.opened?.();
      };
      return this.#call(via, undefined, { channel: 'relay', stream: limits }, { ...listener, opened });
    });
    return encrypt?.(tunnel, this.addressOf(peer)!, peer) ?? tunnel;
  }

  #probe(peer: NodeId, via: NodeId | undefined, done: (outcome: ProbeOutcome) => void): void {
    if (!this.canCall(peer) || (via !== undefined && !this.canCall(via))) return done('not-accepted');
    let failure: ProbeOutcome = 'not-accepted';
    const listener: FrameListener = {
      opened: () => frames.close('a probe'),
      received: () => undefined,
      closed: ({ by }) => done(by === 'us' ? 'answered' : failure),
    };
    const call = { channel: 'register', stream: this.#options.relaying!.stream() } as const;
    const frames = this.#call(peer, via, call, listener, () => (failure = 'late'));
  }

  #keep(peer: NodeId, connection: ByteStream): ByteStream {
    this.#connections.set(connection, peer);
    connection.on('close', () => void this.#connections.delete(connection));
    return connection;
  }
}

/** Whether a call ended without a word of the peer. A relay does not help against a peer that refuses. */
function isUnanswered({ error }: CloseReason): boolean {
  return error?.code === 'unavailable' || error?.code === 'deadline_exceeded';
}
