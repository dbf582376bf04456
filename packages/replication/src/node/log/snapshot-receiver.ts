import { EngramError, type Clock } from '@engram/kernel';
import { Changes } from './changes.js';
import type { Connection } from './connection.js';
import { frameOf, frames, isUnknownFrame, windowChunks } from './snapshot-frames.js';

/** A sender gives a sign of life every second, unless its application blocks the event loop to make the snapshot. */
const silenceMsMax = 30_000;

/** Receives a snapshot from one replica. */
export class SnapshotReceiver {
  readonly #from: string;
  readonly #connection: Connection;
  readonly #changes: Changes;
  readonly #chunks: Buffer[] = [];
  #position: number | undefined;
  #isComplete = false;
  #signsOfLife = 0;

  constructor(from: string, connection: Connection, clock: Clock) {
    this.#from = from;
    this.#connection = connection;
    this.#changes = new Changes(clock);
    connection.receiver = {
      message: (bytes) => this.#received(bytes),
      progress: () => this.#signsOfLife++,
      closed: (reason) => this.#changes.end(this.#brokenOff(reason)),
    };
    for (let left = windowChunks; left > 0; left--) connection.send(frameOf('credit'));
  }

  async position(): Promise<number> {
    await this.#until(() => this.#position !== undefined);
    return this.#position!;
  }

  /** Resolves to undefined after the last chunk. */
  async nextChunk(): Promise<Buffer | undefined> {
    await this.#until(() => this.#chunks.length > 0 || this.#isComplete);
    this.#connection.send(frameOf('credit'));
    return this.#chunks.shift();
  }

  /** @param reason What a call that waits rejects with. */
  close(reason?: Error): void {
    if (reason) this.#changes.end(reason);
    this.#connection.close();
  }

  async #until(holds: () => boolean): Promise<void> {
    while (!holds()) {
      if (this.#changes.ended) throw this.#changes.ended;
      const before = this.#signsOfLife;
      const hasNews = await this.#changes.until(() => holds() || this.#signsOfLife > before, silenceMsMax);
      if (!hasNews) this.#connection.close(`nothing has arrived for ${silenceMsMax / 1_000} s`);
    }
  }

  #received(frame: Buffer): void {
    const body = frame.subarray(1);
    const hasBegun = this.#position !== undefined;
    this.#signsOfLife++;
    if (isUnknownFrame(frame)) return;
    const position = frame[0] === frames.begin ? /^\d{1,15}(?= |$)/.exec(body.toString())?.[0] : undefined;
    if (position !== undefined && !hasBegun) this.#position = Number(position);
    else if (frame[0] === frames.chunk && hasBegun && this.#chunks.length < windowChunks) this.#chunks.push(body);
    else if (frame[0] === frames.end && hasBegun) this.#isComplete = true;
    else if (frame[0] === frames.failed) this.#connection.close(body.toString());
    else if (frame[0] !== frames.alive) this.#connection.close('its message is malformed');
    if (this.#isComplete) this.#connection.close();
    this.#changes.notify();
  }

  #brokenOff(reason: string): EngramError {
    return new EngramError('unavailable', `the snapshot of ${this.#from} has failed: ${reason}`, {
      hint: 'Discard its bytes, and call fetchSnapshot() again.',
    });
  }
}
