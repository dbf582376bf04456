import { nowMs } from '@engram/kernel';
import type { HostParts } from '@engram/kernel/internal/node';
import { queueBytesMax, type Batch } from './batch.js';
import { isMessage, newline, seqOf } from './lines.js';
import { Positions } from './positions.js';

/** A line may go to thousands of clients, so the event loop gets a turn after this time. */
const sliceMs = 10;
const done = /* @__PURE__ */ Promise.resolve();

/** Puts the lines of one member together again, and delivers each once. */
export class Inbox {
  readonly positions = new Positions();
  readonly #host: HostParts;
  readonly #deliver: (line: Buffer) => void;
  readonly #onLoss: () => void;
  #last: Pick<Batch, 'sender' | 'number'> | undefined;
  /** The beginning of the present line. Undefined if that was missed. */
  #pieces: Buffer[] | undefined;
  #bytes = 0;
  /** Is `done` while no line waits. */
  #delivered = done;

  constructor(host: HostParts, deliver: (line: Buffer) => void, onLoss: () => void) {
    this.#onLoss = onLoss;
    this.#host = host;
    this.#deliver = deliver;
  }

  /** Resolves when the lines that the batch completes are delivered. What has to wait is copied, because the bytes may be lent. */
  take({ sender, number, continues, bytes }: Batch): Promise<void> {
    const isKnown = sender === this.#last?.sender;
    if (isKnown && number <= this.#last!.number) return this.#delivered;
    this.#last = { sender, number };
    if (!continues || !isKnown) [this.#pieces, this.#bytes] = [continues ? undefined : [], 0];
    const lines: Buffer[] = [];
    let start = 0;
    for (let end; (end = bytes.indexOf(newline, start)) >= 0; start = end + 1) {
      const piece = bytes.subarray(start, end);
      if (this.#pieces) lines.push(this.#bytes === 0 ? piece : Buffer.concat([...this.#pieces, piece]));
      else this.#onLoss();
      [this.#pieces, this.#bytes] = [[], 0];
    }
    if (start < bytes.length) this.#pieces?.push(Buffer.from(bytes.subarray(start)));
    if ((this.#bytes += bytes.length - start) > queueBytesMax) this.#pieces = undefined;
    this.#notePosition(sender, lines);
    const isFirst = this.#delivered === done;
    if (isFirst && lines.length === 1) {
      this.#deliver(lines[0]!);
      return done;
    }
    if (isFirst && this.#deliverSlice(lines)) return done;
    const waiting = lines.map((line) => Buffer.from(line));
    const delivered: Promise<void> = this.#delivered.then(async () => {
      if (isFirst) await this.#host.nextTurn();
      while (!this.#deliverSlice(waiting)) await this.#host.nextTurn();
      if (this.#delivered === delivered) this.#delivered = done;
    });
    return (this.#delivered = delivered);
  }

  /** Frees the beginning of a line whose sender has gone. */
  dropPieces(): void {
    if (this.#bytes > 0) this.#pieces = undefined;
  }

  #notePosition(sender: number, lines: readonly Buffer[]): void {
    const last = lines.findLast(isMessage);
    if (!last) return;
    const seq = seqOf(last);
    this.positions.areKnown = seq !== undefined;
    if (seq !== undefined) this.positions.advance(sender, seq, nowMs(this.#host.clock));
  }

  /** Removes the lines that it delivers. Returns false if the event loop needs a turn first. */
  #deliverSlice(lines: Buffer[]): boolean {
    const endsAtMs = nowMs(this.#host.clock) + sliceMs;
    while (lines.length > 0) {
      this.#deliver(lines.shift()!);
      if (nowMs(this.#host.clock) >= endsAtMs) return false;
    }
    return true;
  }
}
