import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { framed, FrameReader } from '@engram/kernel/internal/node';
import { firstCallStream } from '../../core/requests/call-context.js';
import { windowBytes } from '../../core/requests/connection.js';
import type { Address, StreamId } from '../../core/index.js';
import { challengeBytes, type FrameGuard, type FrameGuards } from './frame-guard.js';
import { addressOf, canonicalIp } from './endpoint.js';
import { isSealed, knock, type SealRejection } from './seal.js';
import { bindError, codeOf } from './udp-transport.js';

/** Why the transport dropped a stream or its input. */
export type StreamRejection = SealRejection | 'frame-too-large' | 'streams-full' | 'stream-idle' | 'stream-late';

export interface TcpOptions {
  /** An IP address to listen on. `::` also listens on IPv4. */
  readonly host: string;
  /** 0 lets the system choose. */
  readonly port: number;
  /** The largest frame, before protection. */
  readonly frameBytesMax: number;
  readonly conversations: FrameGuards;
  /** Limit of streams that other nodes have opened. @default 128 */
  readonly inboundMax?: number;
  /** A stream of another node is closed after this time without input. @default 10_000 */
  readonly idleMs?: number;
  /** Maximum lifetime of a stream of another node, however busy it is. @default 60_000 */
  readonly lifetimeMs?: number;
  /** How long a stream that this node closes may take to send its last bytes. @default 2_000 */
  readonly lingerMs?: number;
  /** A peer that has sent no greeting in this time may have no keyring. @default 1_500 */
  readonly greetingMs?: number;
  /** Takes over each connection that it claims by its first bytes. The greeting of this node has been sent on it. @internal */
  readonly divert?: { claims(first: Uint8Array): boolean; take(socket: Socket, first: Uint8Array): void } | undefined;
  /** The other machine has accepted a connection of this node. */
  readonly onConnected?: (stream: StreamId) => void;
  readonly onFrame: (stream: StreamId, from: Address, bytes: Uint8Array) => void;
  readonly onClosed: (stream: StreamId, reason: string) => void;
  readonly onRejected: (reason: StreamRejection, from: Address) => void;
}

/** Streams and their payload since the socket was bound. `open` is the current number of connections. */
export interface TcpCounters {
  readonly streamsIn: number;
  readonly streamsOut: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  readonly open: number;
}

/** Limit of unsent bytes, in frames. A stream carries few frames, and each is answered before the next. */
const unsentFramesMax = 4;

/** One connection. Unless it is kept, it serves one purpose and is then closed. */
interface Stream {
  readonly id: StreamId;
  readonly from: Address;
  readonly socket: Socket;
  readonly conversation: FrameGuard;
  readonly reader: FrameReader;
  /** True on the accepting side. On the opening side, true once the handshake has arrived. */
  greeted: boolean;
  /** Frames that wait for the handshake. */
  readonly waiting: Uint8Array[];
  /** A complete frame was opened. With a keyring, this proves that the peer has the key. */
  proven: boolean;
  /** The core has closed the stream, or was told that it is closed. It receives nothing more from it. */
  over: boolean;
  /** It carries calls. Their core limits the number, the lifetime and the unsent bytes of such streams. */
  kept: boolean;
  lifetime?: NodeJS.Timeout;
  /** When this node's connection was accepted, by `performance.now()`. */
  connectedAtMs?: number;
}

/**
 * TCP streams. Every frame is preceded by its length, and every size is checked before memory is allocated. Streams
 * that this node opens have positive ids, chosen by the core. Streams of other nodes have negative ids, chosen here
 * and never reused.
 */
export class TcpTransport {
  readonly #options: Required<TcpOptions>;
  readonly #server: Server;
  readonly #streams = new Map<StreamId, Stream>();
  readonly #sockets = new Set<Socket>();
  readonly #counters = { streamsIn: 0, streamsOut: 0, bytesIn: 0, bytesOut: 0 };
  #nextInbound: StreamId = -1;
  #inbound = 0;
  #closed = false;

  /**
   * Rejects with `address_in_use` or `invalid_argument`; both errors name the address. After an error nothing stays
   * open.
   */
  static async bind(options: TcpOptions): Promise<TcpTransport> {
    const transport = new TcpTransport(options);
    await transport.#listen();
    return transport;
  }

  private constructor(options: TcpOptions) {
    this.#options = {
      inboundMax: 128,
      idleMs: 10_000,
      lifetimeMs: 60_000,
      lingerMs: 2_000,
      greetingMs: 1_500,
      divert: undefined,
      onConnected: () => undefined,
      ...options,
    };
    this.#server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Number of bytes received so far. */
  get received(): number {
    return this.#counters.bytesIn;
  }

  /**
   * Connects and sends one frame. `host` is an IP address; `to` is the same address as the core knows it. A failure
   * is reported by `onClosed`.
   */
  open(id: StreamId, to: Address, host: string, port: number, frame: Uint8Array): void {
    if (this.#closed) return;
    this.#counters.streamsOut += 1;
    const socket = connect({ host, port, noDelay: true });
    const conversation = this.#options.conversations.open();
    const stream = this.#start(id, to, socket, conversation);
    stream.greeted = conversation.greetingBytes === 0;
    socket.once('connect', () => {
      stream.connectedAtMs = performance.now();
      this.#options.onConnected(id);
    });
    this.#write(stream, frame);
  }

  /** Exempts a stream of another node from `inboundMax`, `idleMs` and `lifetimeMs`. */
  keep(id: StreamId): void {
    const stream = this.#streams.get(id);
    if (!stream || stream.kept) return;
    stream.kept = true;
    this.#inbound -= 1;
    stream.socket.setTimeout(0);
    clearTimeout(stream.lifetime);
  }

  send(id: StreamId, frame: Uint8Array): void {
    const stream = this.#streams.get(id);
    if (stream) this.#write(stream, frame);
  }

  /** Closes the stream after everything sent before. Its input is ignored from now on. */
  end(id: StreamId): void {
    const stream = this.#streams.get(id);
    if (!stream) return;
    this.#forget(stream);
    const { socket, connectedAtMs = Infinity } = stream;
    if (stream.greeted) socket.end();
    else if (performance.now() - connectedAtMs >= this.#options.greetingMs) this.#knock(stream);
    else return void socket.destroy();
    const linger = setTimeout(() => socket.destroy(), this.#options.lingerMs);
    socket.once('close', () => clearTimeout(linger));
    // Discard further input. Without reading, the socket would never see that the peer has closed its side.
    socket.resume();
  }

  counters(): TcpCounters {
    return { ...this.#counters, open: this.#sockets.size };
  }

  /** Stops listening and aborts every stream. The port is free when this resolves. */
  close(): Promise<void> {
    if (this.#closed) return Promise.resolve();
    this.#closed = true;
    for (const stream of this.#streams.values()) this.#forget(stream);
    for (const socket of this.#sockets) socket.destroy();
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }

  /** A peer without a keyring waits for the first frame, and closes the stream at this one. A stalled peer greets first. */
  #knock({ socket, from }: Stream): void {
    socket.write(framed([knock]));
    socket.once('data', () => socket.destroy());
    socket.once('end', () => {
      if (socket.bytesRead === 0) this.#options.onRejected('not-sealed', from);
    });
  }

  async #listen(): Promise<void> {
    const { host, port } = this.#options;
    try {
      await new Promise<void>((resolve, reject) => {
        this.#server.once('error', reject);
        this.#server.listen({ host, port, ipv6Only: host !== '::' && host.includes(':'), exclusive: true }, () => {
          this.#server.off('error', reject);
          resolve();
        });
      });
    } catch (error) {
      this.#closed = true;
      throw bindError('TCP', addressOf(host, port), error);
    }
    // Accepting a connection can fail if file descriptors run out. The next connection tries again.
    this.#server.on('error', () => undefined);
  }

  #accept(socket: Socket): void {
    const from = addressOf(canonicalIp(socket.remoteAddress ?? '0.0.0.0'), socket.remotePort ?? 0);
    if (this.#closed || !this.#hasRoom()) {
      socket.destroy();
      return this.#options.onRejected('streams-full', from);
    }
    this.#counters.streamsIn += 1;
    this.#inbound += 1;
    const conversation = this.#options.conversations.accept();
    const stream = this.#start(this.#nextInbound--, from, socket, conversation);
    socket.setTimeout(this.#options.idleMs, () => this.#giveUp(stream, 'stream-idle'));
    stream.lifetime = setTimeout(() => this.#giveUp(stream, 'stream-late'), this.#options.lifetimeMs);
    if (conversation.handshake.length > 0) this.#put(stream, conversation.handshake);
  }

  /**
   * If the limit is reached, closes the oldest stream that has not sent a valid frame. Idle connections therefore
   * cannot block new ones.
   */
  #hasRoom(): boolean {
    if (this.#inbound < this.#options.inboundMax) return true;
    for (const stream of this.#streams.values()) {
      if (stream.id > 0 || stream.proven) continue;
      this.#giveUp(stream, 'streams-full');
      return true;
    }
    return false;
  }

  #start(id: StreamId, from: Address, socket: Socket, conversation: FrameGuard): Stream {
    const stream: Stream = {
      id,
      from,
      socket,
      conversation,
      reader: new FrameReader(),
      greeted: true,
      waiting: [],
      proven: false,
      over: false,
      kept: id >= firstCallStream,
    };
    this.#streams.set(id, stream);
    this.#sockets.add(socket);
    let failure = 'ended by the other side';
    socket.on('error', (error) => (failure = codeOf(error)));
    socket.on('data', (bytes: Buffer) => this.#read(stream, bytes));
    socket.on('end', () => (hasGotChallenge(stream) ? this.#reject(stream, 'sealed') : this.#over(stream, failure)));
    socket.on('close', () => {
      this.#sockets.delete(socket);
      this.#over(stream, failure);
    });
    return stream;
  }

  #read(stream: Stream, bytes: Uint8Array): void {
    this.#counters.bytesIn += bytes.length;
    if (stream.over) return;
    if (stream.id < 0 && this.#options.divert?.claims(bytes) && stream.socket.bytesRead === bytes.length)
      return this.#divert(stream, bytes);
    stream.reader.push(bytes);
    if (!stream.greeted) {
      const greeting = stream.reader.take(stream.conversation.greetingBytes);
      if (!greeting) return;
      this.#greet(stream, new Uint8Array(greeting));
    }
    const bytesMax = this.#options.frameBytesMax + this.#options.conversations.overheadBytes;
    for (let view = stream.reader.next(bytesMax); view; view = stream.reader.next(bytesMax)) {
      if (view === 'too-large') return this.#reject(stream, hasGotChallenge(stream) ? 'sealed' : 'frame-too-large');
      // The receiver may keep the frame, and a view would keep the whole chunk alive.
      const frame = new Uint8Array(view);
      const opened = stream.conversation.open(frame);
      if (opened.kind === 'rejected') return this.#rejectFrame(stream, frame, opened.reason);
      stream.proven = true;
      this.#options.onFrame(stream.id, stream.from, opened.bytes);
      // The receiver of the frame may close the stream.
      if (stream.over) return;
    }
  }

  #divert(stream: Stream, first: Uint8Array): void {
    this.#forget(stream);
    this.#options.divert!.take(stream.socket.setTimeout(0).removeAllListeners('data'), first);
  }

  #greet(stream: Stream, greeting: Uint8Array): void {
    stream.conversation.handshakeReceived(greeting);
    stream.greeted = true;
    for (const frame of stream.waiting.splice(0)) this.#write(stream, frame);
  }

  #write(stream: Stream, frame: Uint8Array): void {
    if (!stream.greeted) return void stream.waiting.push(frame);
    this.#put(stream, framed([stream.conversation.seal(frame)]));
  }

  #put(stream: Stream, bytes: Uint8Array): void {
    if (stream.socket.destroyed) return;
    const unsentMax = unsentFramesMax * (this.#options.frameBytesMax + this.#options.conversations.overheadBytes);
    if (stream.socket.writableLength + bytes.length > unsentMax + (stream.kept ? 2 * windowBytes : 0))
      return this.#cut(stream, 'the other side does not read');
    this.#counters.bytesOut += bytes.length;
    // The frames of many calls share one system call.
    if (stream.kept && !stream.socket.writableCorked) {
      stream.socket.cork();
      process.nextTick(() => stream.socket.uncork());
    }
    stream.socket.write(bytes);
  }

  #rejectFrame(stream: Stream, frame: Uint8Array, reason: SealRejection): void {
    const { refusal } = this.#options.conversations;
    // The greeting of this node came late, which is no fault of the opener.
    if (refusal && frame.length === knock.length && isSealed(frame))
      return this.#cut(stream, 'ended by the other side');
    if (refusal && reason === 'unknown-key' && stream.id < 0 && !stream.proven) this.#put(stream, framed([refusal]));
    this.#reject(stream, reason);
  }

  /** The input cannot come from a correct member of this cluster. */
  #reject(stream: Stream, reason: StreamRejection): void {
    this.#options.onRejected(reason, stream.from);
    this.#cut(stream, reason);
  }

  /** Closes a stream of another node that is idle or too old. It is reported only if it never carried a valid frame. */
  #giveUp(stream: Stream, reason: StreamRejection): void {
    if (!stream.proven) this.#options.onRejected(reason, stream.from);
    this.#cut(stream, reason);
  }

  #cut(stream: Stream, reason: string): void {
    stream.socket.destroy();
    this.#over(stream, reason);
  }

  #over(stream: Stream, reason: string): void {
    if (stream.over) return;
    this.#forget(stream);
    this.#options.onClosed(stream.id, reason);
  }

  #forget(stream: Stream): void {
    if (stream.over) return;
    stream.over = true;
    clearTimeout(stream.lifetime);
    this.#streams.delete(stream.id);
    if (stream.id < 0 && !stream.kept) this.#inbound -= 1;
  }
}

/** Whether a node without a keyring has opened a stream to one that has, and got its challenge in place of a frame. */
function hasGotChallenge({ id, conversation, proven, over, socket }: Stream): boolean {
  return id > 0 && conversation.greetingBytes === 0 && !proven && !over && socket.bytesRead === challengeBytes;
}
