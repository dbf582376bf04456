import { Socket } from 'node:net';
import type { ByteStream } from '@engram/peers';
import type { FrameBatcher } from './frame-batcher.js';
import { encodeFrames, frameBytes, FrameDecoder, type Frame } from './frames.js';
import { onRead } from './socket-reads.js';
import { returnBuffer, takeBuffer } from './write-buffers.js';

export interface ChannelListener {
  /** Whether it reads the body of a push only during `received`. */
  readonly borrowsPushes?: boolean;
  /** Some bytes have arrived. */
  heard(): void;
  /** An error closes the channel. */
  received(frame: Frame): void;
  /** Called once, and last. */
  closed(reason: string): void;
}

/** One end of a connection between a client and a node. The responses to a read leave with its end. */
export class Channel {
  readonly #stream: ByteStream;
  readonly #batcher: FrameBatcher;
  #listener: ChannelListener | undefined;
  #waiting: Frame[] = [];
  #unsentBytes = 0;
  #isReading = false;

  constructor(stream: ByteStream, batcher: FrameBatcher, listener: ChannelListener) {
    this.#stream = stream;
    this.#batcher = batcher;
    this.#listener = listener;
    const decoder = new FrameDecoder(listener.borrowsPushes);
    stream.on('error', ({ message }) => this.close(message));
    stream.on('close', () => this.close('the connection was closed'));
    onRead(stream, (bytes) => {
      const waited = this.#waiting.length;
      this.#isReading = true;
      try {
        this.#listener?.heard();
        for (const frame of decoder.read(bytes)) this.#listener?.received(frame);
      } catch (error) {
        this.close((error as Error).message);
      }
      this.#isReading = false;
      if (this.#waiting.length > waited) this.#flush();
    });
  }

  /** The bytes that have not left this process. */
  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  /** @param isAlone Whether no other frame is likely to follow. */
  send(frame: Frame, isAlone = false): void {
    if (!this.#listener) return;
    this.#unsentBytes += frameBytes(frame);
    this.#waiting.push(frame);
    if (this.#isReading) return;
    if (isAlone && this.#waiting.length === 1) this.#flush();
    else this.#batcher.add(this.#flush);
  }

  close(reason: string): void {
    const listener = this.#listener;
    if (!listener) return;
    this.#listener = undefined;
    this.#stream.destroy();
    listener.closed(reason);
  }

  readonly #flush = (): void => {
    if (!this.#listener || this.#waiting.length === 0) return;
    // Another stream may keep the bytes after it has reported them as written.
    const bytes = encodeFrames(this.#waiting, this.#stream instanceof Socket ? takeBuffer : undefined);
    this.#waiting = [];
    this.#stream.write(bytes, () => {
      this.#unsentBytes -= bytes.length;
      returnBuffer(bytes);
    });
  };
}
