import { EventEmitter } from 'node:events';
import type { ByteStream } from '@engram/peers';
import type { SimStream, SimStreams, StreamClosed, StreamHandlers } from '@engram/kernel/sim';
import type { Host } from '../node/host.js';
import type { Accept, Listen } from '../node/transport/tcp.js';

/** No write may exceed the buffer of a simulated connection. */
const pieceBytes = 64 * 1024;

const errorOf: Partial<Record<StreamClosed, string>> = {
  refused: 'connect ECONNREFUSED',
  reset: 'read ECONNRESET',
  timeout: 'read ETIMEDOUT',
};

/** A simulated connection with the events of a `net.Socket`. */
export class SimulatedSocket extends EventEmitter implements ByteStream {
  /** Whether the other machine has yet to accept the connection. */
  connecting = true;
  readonly #waiting: { readonly bytes: Uint8Array; readonly written: (() => void) | undefined }[] = [];
  readonly #unread: Buffer[] = [];
  #stream: SimStream | undefined;
  #isPaused = false;
  #isEnding = false;
  #hasEnded = false;

  /** Opens a connection. It can be written to at once. */
  static connect(streams: SimStreams, address: string): SimulatedSocket {
    const socket = new SimulatedSocket();
    socket.#use(streams.connect(address, socket.#handlers()));
    return socket;
  }

  /** Passes on a connection that another machine has opened. */
  static accepted(stream: SimStream, accept: (socket: SimulatedSocket) => void): StreamHandlers {
    const socket = new SimulatedSocket();
    socket.#use(stream);
    accept(socket);
    return socket.#handlers();
  }

  write(bytes: Uint8Array, written?: () => void): void {
    if (this.#isEnding) return;
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      const end = Math.min(at + pieceBytes, bytes.length);
      this.#waiting.push({ bytes: bytes.subarray(at, end), written: end === bytes.length ? written : undefined });
    }
    this.#drain();
  }

  end(): void {
    this.#isEnding = true;
    this.#drain();
  }

  destroy(): void {
    this.#stream?.reset();
  }

  pause(): void {
    this.#isPaused = true;
  }

  /** Continues to deliver data. */
  resume(): void {
    this.#isPaused = false;
    for (let next = this.#unread.shift(); next !== undefined; next = this.#unread.shift()) this.emit('data', next);
  }

  /** Whether data is held back. */
  isPaused(): boolean {
    return this.#isPaused;
  }

  #use(stream: SimStream): void {
    this.#stream = stream;
    this.#drain();
  }

  #handlers(): StreamHandlers {
    return {
      onOpen: () => (this.connecting = false),
      onData: (bytes) => {
        const data = Buffer.from(bytes);
        if (this.#isPaused) this.#unread.push(data);
        else this.emit('data', data);
      },
      onDrain: () => this.#drain(),
      // As in a `net.Socket`, either end closes both directions.
      onEnd: () => this.end(),
      onClosed: (why) => this.#closed(why),
    };
  }

  #drain(): void {
    for (
      let next = this.#waiting[0];
      next !== undefined && this.#stream?.write(next.bytes) === true;
      next = this.#waiting[0]
    ) {
      this.#waiting.shift();
      if (next.written) queueMicrotask(next.written);
    }
    if (!this.#isEnding || this.#hasEnded || this.#waiting.length > 0) return;
    this.#hasEnded = true;
    this.#stream?.end();
  }

  #closed(why: StreamClosed): void {
    const message = errorOf[why];
    if (message !== undefined) this.emit('error', new Error(message));
    this.emit('close');
  }
}

/** Accepts simulated connections at an address. */
export function simulatedListen(streams: SimStreams): Listen {
  return async (address, accept: Accept) => {
    let isOpen = true;
    streams.onAccept((stream, from) => {
      if (isOpen) return SimulatedSocket.accepted(stream, (socket) => accept(socket, from));
      stream.reset();
      return {};
    });
    return { port: Number(address.slice(address.lastIndexOf(':') + 1)), close: () => void (isOpen = false) };
  };
}

/** The connections of a port, without those that `divert` claims. */
export function diverted(streams: SimStreams, divert: Host['divert']): SimStreams {
  if (!divert) return streams;
  return {
    ...streams,
    onAccept: (accept) =>
      streams.onAccept((stream, from, at) => {
        let handlers: StreamHandlers | undefined;
        return {
          onData(bytes) {
            if (handlers || !divert.claims(bytes)) (handlers ??= accept(stream, from, at)).onData?.(bytes);
            else handlers = SimulatedSocket.accepted(stream, (socket) => divert.take(socket, bytes));
          },
          onDrain: () => handlers?.onDrain?.(),
          onEnd: () => (handlers ? handlers.onEnd?.() : stream.end()),
          onClosed: (why) => handlers?.onClosed?.(why),
        };
      }),
  };
}
