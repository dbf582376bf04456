import type { Clock } from '@engram/kernel';
import type { ByteStream } from '@engram/peers';
import { encodeFrames, frameBytes, FrameDecoder, type Frame } from './frames.js';

export interface ChannelListener {
  /** Some bytes have arrived. */
  heard(): void;
  /** An error closes the channel. */
  received(frame: Frame): void;
  /** Called once, and last. */
  closed(reason: string): void;
}

/** One end of a connection between a client and a node. The frames of one turn of the event loop leave in one write. */
export class Channel {
  readonly #stream: ByteStream;
  readonly #clock: Clock;
  #listener: ChannelListener | undefined;
  #waiting: Frame[] = [];
  #unsentBytes = 0;

  constructor(stream: ByteStream, clock: Clock, listener: ChannelListener) {
    this.#stream = stream;
    this.#clock = clock;
    this.#listener = listener;
    const decoder = new FrameDecoder();
    stream.on('error', ({ message }) => this.close(message));
    stream.on('close', () => this.close('the connection was closed'));
    stream.on('data', (bytes) => {
      try {
        this.#listener?.heard();
        for (const frame of decoder.read(bytes)) this.#listener?.received(frame);
      } catch (error) {
        this.close((error as Error).message);
      }
    });
  }

  /** The bytes that have not left this process. */
  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  send(frame: Frame): void {
    if (!this.#listener) return;
    this.#unsentBytes += frameBytes(frame);
    if (this.#waiting.push(frame) === 1) this.#clock.soon(() => this.#flush());
  }

  close(reason: string): void {
    const listener = this.#listener;
    if (!listener) return;
    this.#listener = undefined;
    this.#stream.destroy();
    listener.closed(reason);
  }

  #flush(): void {
    if (!this.#listener) return;
    const bytes = encodeFrames(this.#waiting);
    this.#waiting = [];
    this.#stream.write(bytes, () => (this.#unsentBytes -= bytes.length));
  }
}
