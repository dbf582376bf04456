import { Readable } from 'node:stream';

export interface EventStreamOptions {
  /** Interval of comments, which keep proxies from closing the connection and reveal a dead one. @default 15_000 */
  readonly heartbeatMs?: number;
  /**
   * How many bytes may wait for a slow reader. Above that the stream ends, and the reader can reconnect with the
   * last id that it received.
   * @default 1 MiB
   */
  readonly waitingBytesMax?: number;
  /** How long the client should wait before it reconnects. @default 2_000 */
  readonly retryMs?: number;
  /** Whether the reader may still read. Asked before everything that is sent. @default always */
  readonly mayGoOn?: () => boolean;
  /** Called when the stream has ended, for any reason. */
  readonly onEnd?: () => void;
}

/** One server-sent event. Neither part may contain line breaks. JSON on one line never does. */
export function eventText(type: string, data: string | Buffer): string {
  return `event: ${type}\ndata: ${data.toString()}\n\n`;
}

/** A stream of server-sent events (WHATWG HTML, section 9.2). */
export class EventStream {
  readonly readable: Readable;
  readonly #waitingBytesMax: number;
  readonly #mayGoOn: () => boolean;
  readonly #heartbeat: NodeJS.Timeout;

  constructor({
    heartbeatMs = 15_000,
    waitingBytesMax = 1_048_576,
    retryMs = 2_000,
    mayGoOn = () => true,
    onEnd,
  }: EventStreamOptions = {}) {
    this.#mayGoOn = mayGoOn;
    this.#waitingBytesMax = waitingBytesMax;
    this.readable = new Readable({ read: () => undefined });
    this.#heartbeat = setInterval(() => this.#write(': heartbeat\n\n'), heartbeatMs);
    this.readable.once('close', () => {
      clearInterval(this.#heartbeat);
      onEnd?.();
    });
    this.#write(`retry: ${retryMs}\n\n`);
  }

  /** `id` must not contain line breaks. */
  send(id: string, type: string, data: unknown): void {
    this.#write(`id: ${id}\n${eventText(type, JSON.stringify(data))}`);
  }

  /** Ends the stream after the events that were sent. */
  end(): void {
    clearInterval(this.#heartbeat);
    if (!this.readable.destroyed && !this.readable.readableEnded) this.readable.push(null);
  }

  #write(text: string): void {
    if (this.readable.destroyed) return;
    if (!this.#mayGoOn()) return this.end();
    if (this.readable.readableLength > this.#waitingBytesMax) this.readable.destroy();
    else this.readable.push(text);
  }
}
