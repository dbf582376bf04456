import { framePrefixBytes, FrameReader } from '@engram/kernel/internal/node';
import { messageBytesMax } from '../../core/shipping/codec.js';
import { systemCode } from '../file-system.js';
import type { LogSocket } from './sockets.js';

const greetingBytesMax = 4_096;
/** A copy of a longer message would need memory of its own, which hastens the next full garbage collection. */
const copiedBytesMax = 4_096;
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
  readonly #frames = new FrameReader();
  #bytesMax = greetingBytesMax;
  readonly #held: Uint8Array[] = [];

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

  get isOpen(): boolean {
    return this.#open.has(this);
  }

  /**
   * The bytes of the message must not change afterwards.
   * @param hasMore Holds the message back, so that it leaves in one write with the next one.
   */
  send(message: Uint8Array, hasMore = false): void {
    if (!this.#open.has(this)) return;
    const length = Buffer.allocUnsafe(framePrefixBytes);
    length.writeUInt32BE(message.length);
    this.#held.push(length, message);
    if (hasMore) return;
    const socket = this.#socket;
    const pieces = this.#held.splice(0);
    if (!socket.cork || message.length <= copiedBytesMax) {
      socket.write(Buffer.concat(pieces));
      return;
    }
    socket.cork();
    for (const piece of pieces) socket.write(piece);
    socket.uncork!();
  }

  close(reason = 'the connection was closed'): void {
    if (!this.#open.delete(this)) return;
    this.#socket.destroy();
    this.receiver?.closed(reason);
  }

  #received(chunk: Buffer): void {
    this.#frames.push(chunk);
    let frame = this.#frames.next(this.#bytesMax);
    if (frame === undefined) return this.receiver?.progress?.();
    while (frame !== undefined && this.isOpen) {
      if (frame === 'too-large') return this.close(`it speaks another protocol; ${otherKey}`);
      this.#bytesMax = messageBytesMax;
      this.receiver?.message(frame);
      frame = this.#frames.next(this.#bytesMax);
    }
  }
}
