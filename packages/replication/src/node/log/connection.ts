import { messageBytesMax } from '../../core/shipping/codec.js';
import { systemCode } from '../file-system.js';
import type { LogSocket } from './sockets.js';

const lengthBytes = 4;
const greetingBytesMax = 4_096;
const otherKey = 'check that all replicas have the same key';

export interface Receiver {
  message(bytes: Buffer): void;
  /** A part of a message has arrived. */
  progress?(): void;
  closed(reason: string): void;
}

/** Messages on a socket, each after its length. The first one must be short. */
export class Connection {
  receiver: Receiver | undefined;
  readonly #socket: LogSocket;
  readonly #open: Set<Connection>;
  #chunks: Buffer[] = [];
  #bytes = 0;
  #wanted = lengthBytes;
  #bytesMax = greetingBytesMax;
  #held: Uint8Array[] = [];

  /** @param open Holds the connection until it is closed. */
  constructor(socket: LogSocket, open: Set<Connection>) {
    this.#socket = socket;
    this.#open = open.add(this);
    socket.on('data', (bytes) => this.#received(bytes));
    socket.on('error', (error) =>
      this.close(/SSL|TLS/.test(`${systemCode(error)} ${error.message}`) ? `TLS failed; ${otherKey}` : error.message),
    );
    socket.on('close', () => this.close(`it closed the connection; ${otherKey}`));
  }

  /** @param hasMore Holds the message back, so that it leaves in one write with the next one. */
  send(message: Uint8Array, hasMore = false): void {
    if (!this.#open.has(this)) return;
    this.#held.push(message);
    if (hasMore) return;
    const frames = Buffer.allocUnsafe(this.#held.reduce((sum, { length }) => sum + lengthBytes + length, 0));
    let at = 0;
    for (const each of this.#held) {
      frames.writeUInt32BE(each.length, at);
      frames.set(each, at + lengthBytes);
      at += lengthBytes + each.length;
    }
    this.#held = [];
    this.#socket.write(frames);
  }

  close(reason = 'the connection was closed'): void {
    if (!this.#open.delete(this)) return;
    this.#socket.destroy();
    this.receiver?.closed(reason);
  }

  #received(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes < this.#wanted) return this.receiver?.progress?.();
    let rest = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    while (this.#open.has(this)) {
      const length = rest.length < lengthBytes ? 0 : rest.readUInt32BE();
      if (length > this.#bytesMax) return this.close(`it speaks another protocol; ${otherKey}`);
      this.#wanted = lengthBytes + length;
      if (rest.length < this.#wanted) break;
      this.#bytesMax = messageBytesMax;
      this.receiver?.message(rest.subarray(lengthBytes, this.#wanted));
      rest = rest.subarray(this.#wanted);
    }
    this.#chunks = rest.length > 0 ? [rest] : [];
    this.#bytes = rest.length;
  }
}
