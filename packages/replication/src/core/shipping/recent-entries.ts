import type { Instant } from '@engram/kernel';
import type { LogEntry } from '../entry.js';
import { weightOf } from './log-writer.js';

interface Recent {
  readonly partition: number;
  /** Undefined once it is released. */
  entry: LogEntry | undefined;
  readonly at: Instant;
}

interface Run {
  /** The seq of `entries[head]`. */
  firstSeq: number;
  head: number;
  entries: Recent[];
}

/**
 * The latest entries of the partitions of which this node is the primary. Replicas that keep up are served from here,
 * without reading the log. An entry is released when all replicas have it, so most entries are too short-lived to cost the
 * garbage collector anything. One limit applies to the whole node: when it is reached, the oldest entry of any partition
 * is evicted.
 */
export class RecentEntries {
  readonly #entriesMax: number;
  readonly #bytesMax: number;
  readonly #runs = new Map<number, Run>();
  /** The entries of all partitions, from `#oldest` on. Released ones count toward the limit until they reach the front. */
  #order: Recent[] = [];
  #oldest = 0;
  #entries = 0;
  #bytes = 0;

  constructor(entriesMax: number, bytesMax: number) {
    this.#entriesMax = entriesMax;
    this.#bytesMax = bytesMax;
  }

  get entries(): number {
    return this.#entries;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Adds the next entry of its partition. After a gap or `drop` the partition starts again with this entry. */
  push(entry: LogEntry, at: Instant): void {
    const { partition, seq } = entry;
    let run = this.#runs.get(partition);
    if (run === undefined || run.firstSeq + run.entries.length - run.head !== seq) {
      this.drop(partition);
      run = { firstSeq: seq, head: 0, entries: [] };
      this.#runs.set(partition, run);
    }
    const recent = { partition, entry, at };
    run.entries.push(recent);
    this.#order.push(recent);
    this.#entries++;
    this.#bytes += weightOf(entry);
    while (this.#order.length - this.#oldest > this.#entriesMax || this.#bytes > this.#bytesMax) {
      const oldest = this.#order[this.#oldest]!;
      this.release(oldest.partition, oldest.entry!.seq);
    }
  }

  get(partition: number, seq: number): LogEntry | undefined {
    return this.#at(partition, seq)?.entry;
  }

  /** Returns when the entry was added. */
  since(partition: number, seq: number): Instant | undefined {
    return this.#at(partition, seq)?.at;
  }

  /** Removes the entries of a partition up to `seq`. */
  release(partition: number, seq: number): void {
    const run = this.#runs.get(partition);
    if (run === undefined || seq < run.firstSeq) return;
    for (; run.head < run.entries.length && run.firstSeq <= seq; run.head++, run.firstSeq++) {
      const recent = run.entries[run.head]!;
      this.#entries--;
      this.#bytes -= weightOf(recent.entry!);
      recent.entry = undefined;
    }
    while (this.#oldest < this.#order.length && this.#order[this.#oldest]!.entry === undefined) this.#oldest++;
    // Arrays are shortened once half of them is unused. This keeps the cost of a release constant.
    if (run.head * 2 >= run.entries.length) {
      run.entries = run.entries.slice(run.head);
      run.head = 0;
    }
    if (this.#oldest * 2 >= this.#order.length) {
      this.#order = this.#order.slice(this.#oldest);
      this.#oldest = 0;
    }
  }

  /** Removes a partition, because this node is no longer its primary or its log diverged. */
  drop(partition: number): void {
    this.release(partition, Infinity);
    this.#runs.delete(partition);
  }

  #at(partition: number, seq: number): Recent | undefined {
    const run = this.#runs.get(partition);
    return run === undefined || seq < run.firstSeq ? undefined : run.entries[run.head + seq - run.firstSeq];
  }
}
