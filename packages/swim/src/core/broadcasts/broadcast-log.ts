import { msBetween, type Instant } from '@engram/kernel';
import { encodedBytesMax, type Broadcast } from './batch.js';

export interface LogEntry extends Broadcast {
  readonly at: Instant;
  /** Gossip has been given a copy, for the members that take no batches. */
  isCopied: boolean;
}

/** The recent broadcasts of this process, by sequence number. All members share it, each with a cursor of its own. */
export class BroadcastLog {
  readonly #entries = new Map<number, LogEntry>();
  #first = 0;
  /** When the entry before `first` was appended. */
  #droppedAt: Instant | undefined;

  get first(): number {
    return this.#first;
  }

  /** The sequence number of the next broadcast. */
  get end(): number {
    return this.#first + this.#entries.size;
  }

  get(sequence: number): LogEntry | undefined {
    return this.#entries.get(sequence);
  }

  append({ topic, bytes }: Broadcast, now: Instant): void {
    this.#entries.set(this.end, { topic, bytes, at: now, isCopied: false });
  }

  /** Keeps at most `countMax` entries, and none older than `ageMsMax`. */
  trim(countMax: number, ageMsMax: number, now: Instant): void {
    for (let oldest = this.get(this.#first); oldest; oldest = this.get(this.#first)) {
      if (this.#entries.size <= countMax && msBetween(oldest.at, now) <= ageMsMax) return;
      this.#droppedAt = oldest.at;
      this.#entries.delete(this.#first++);
    }
  }

  /** The cursor of a member that joined `agoMs` before `at`. It is below `first` if something since was dropped. */
  cursorSince(agoMs: number, at: Instant): number {
    if (this.#droppedAt !== undefined && msBetween(this.#droppedAt, at) <= agoMs) return this.#first - 1;
    let [low, high] = [this.#first, this.end];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (msBetween(this.get(middle)!.at, at) > agoMs) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The entries from `first` on that fit into `bytesMax`. The first one always fits. */
  read(first: number, bytesMax: number): readonly Broadcast[] {
    const entries: Broadcast[] = [];
    let bytes = 0;
    for (let entry = this.get(first); entry; entry = this.get(first + entries.length)) {
      bytes += encodedBytesMax(entry);
      if (bytes > bytesMax && entries.length > 0) break;
      entries.push(entry);
    }
    return entries;
  }
}
