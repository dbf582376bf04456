/**
 * A connection that has been upgraded from HTTP, whose requests cost a fraction of the CPU. Each frame of the client is a sealed
 * message. The server responds to them in order, each time with a frame that has the body of an HTTP response.
 */
import type { Socket } from 'node:net';
import { framed, FrameReader } from '@engram/kernel/internal/node';
import { messageBytesMax } from '../core/map-messages.js';
import { requestMs } from './link.js';

/** The value of `Upgrade`. */
export const channelProtocol = 'engram-gossip/1';
/** Names one start of a link, in its requests and responses. Release 0.9.0 sends none. */
export const startHeader = 'x-gossip-start';
/** Further requests are not read until some have their response. */
const queuedMax = 16;

function readFrames(socket: Socket, onFrame: (bytes: Buffer) => void): void {
  const reader = new FrameReader();
  socket.setNoDelay(true);
  socket.on('error', () => undefined);
  socket.on('end', () => socket.destroy());
  socket.on('data', (chunk: Buffer) => {
    reader.push(chunk);
    for (let frame = reader.next(messageBytesMax); frame; frame = reader.next(messageBytesMax)) {
      if (frame === 'too-large') {
        socket.destroy();
        return;
      }
      onFrame(frame);
    }
  });
}

export class ChannelClient {
  readonly takesRealKinds: boolean;
  readonly #socket: Socket;
  readonly #waiting: ((body: Buffer | undefined) => void)[] = [];

  constructor(socket: Socket, takesRealKinds: boolean, onClosed: () => void) {
    this.takesRealKinds = takesRealKinds;
    this.#socket = socket;
    readFrames(socket, (body) => this.#waiting.shift()?.(body));
    socket.setTimeout(requestMs, () => socket.destroy());
    socket.on('close', () => {
      onClosed();
      for (const resolve of this.#waiting.splice(0)) resolve(undefined);
    });
  }

  get isIdle(): boolean {
    return this.#waiting.length === 0;
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  /** Resolves with the response, or with undefined if the connection ends before it. */
  request(sealed: Uint8Array): Promise<Buffer | undefined> {
    this.#socket.write(framed([sealed]));
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  close(): void {
    this.#socket.destroy();
  }
}

/** @param respond Gives undefined to refuse a message. That ends the connection, and HTTP then tells the client why. */
export function serveChannel(
  socket: Socket,
  start: string,
  respond: (sealed: Buffer) => Promise<Buffer | undefined>,
): void {
  const queue: Buffer[] = [];
  async function drain(): Promise<void> {
    while (queue.length > 0 && !socket.destroyed) {
      const body = await respond(queue[0]!);
      if (!body) socket.destroy();
      else if (!socket.write(framed([body]))) await new Promise((resolve) => socket.once('drain', resolve));
      queue.shift();
    }
    if (socket.isPaused()) socket.resume();
  }
  // The client ends an idle connection first.
  socket.setTimeout(3 * requestMs, () => socket.destroy());
  const headers = ['Connection: Upgrade', `Upgrade: ${channelProtocol}`, `${startHeader}: ${start}`];
  socket.write(`HTTP/1.1 101 Switching Protocols\r\n${headers.join('\r\n')}\r\n\r\n`);
  readFrames(socket, (sealed) => {
    queue.push(sealed);
    if (queue.length === queuedMax) socket.pause();
    if (queue.length === 1) drain().catch(() => socket.destroy());
  });
}
