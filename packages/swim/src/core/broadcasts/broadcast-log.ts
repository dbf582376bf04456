import { assert, instant, msBetween, type Instant, type NodeId } from '@engram/kernel';
import { encodedBytesMax, type Broadcast } from './batch.js';

export interface LogEntry extends Broadcast {
  /** When it was sent, by `clockMs`. An estimate that may be too late, but is never too early. */
  readonly sentMs: number;
  /** The memory of all earlier entries of its log. */
  readonly offset: number;
  /** Gossip has been given a copy, for the members that take nothing else. */
  isCopied: boolean;
}

/** About what an entry takes in memory besides its topic and payload. */
const entryOverheadBytes = 256;

/** The time as a plain number, because a broadcast may be older than the first instant of this process. */
export function clockMs(now: Instant): number {
  return msBetween(instant(0), now);
}

/** The recent broadcasts of one process, by sequence number and without gaps. Every member holds a copy. */
export class BroadcastLog {
  readonly origin: NodeId;
  readonly session: number;
  /** The length of the arc of the ring in which this node passes the log on. */
  arc = 0;
  readonly #entries = new Map<number, LogEntry>();
  #first = 0;
  #endOffset = 0;
  /** When the entry before `first` was sent. */
  #droppedMs = -Infinity;

  constructor(origin: NodeId, session: number) {
    this.origin = origin;
    this.session = session;
  }

  get first(): number {
    return this.#first;
  }

  /** The sequence number of the next broadcast. */
  get end(): number {
    return this.#first + this.#entries.size;
  }

  /** The memory of the entries. */
  get bytes(): number {
    return this.bytesFrom(this.#first);
  }

  bytesFrom(sequence: number): number {
    return this.#endOffset - (this.get(Math.max(sequence, this.#first))?.offset ?? this.#endOffset);
  }

  get(sequence: number): LogEntry | undefined {
    return this.#entries.get(sequence);
  }

  /** When a broadcast before `end` was sent. For a dropped one, when the last of those was. */
  sentMs(sequence: number): number {
    return this.get(sequence)?.sentMs ?? this.#droppedMs;
  }

  append({ topic, bytes }: Broadcast, sentMs: number): LogEntry {
    const orderedMs = Math.max(sentMs, this.sentMs(this.end - 1));
    const entry = { topic, bytes, sentMs: orderedMs, offset: this.#endOffset, isCopied: false };
    this.#entries.set(this.end, entry);
    this.#endOffset += entryOverheadBytes + topic.length + bytes.length;
    return entry;
  }

  /** Drops everything before `first`, which may lie beyond the end. `sentMs` belongs to the last of these. */
  dropBefore(first: number, sentMs = this.sentMs(first - 1)): void {
    assert(first >= this.#first, 'a log never grows backwards', { first });
    this.#droppedMs = Math.max(sentMs, this.sentMs(Math.min(first, this.end) - 1));
    for (let sequence = Math.min(first, this.end) - 1; sequence >= this.#first; sequence--)
      this.#entries.delete(sequence);
    this.#first = first;
  }

  /** The first kept entry that was sent at or after this time, or `end`. */
  firstSince(sinceMs: number): number {
    let low = this.#first;
    let high = this.end;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.sentMs(middle) < sinceMs) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The entries from `first` on that fit into `bytesMax`. The first one always fits. */
  read(first: number, bytesMax: number): readonly LogEntry[] {
    const entries: LogEntry[] = [];
    let bytes = 0;
    for (let entry = this.get(first); entry; entry = this.get(first + entries.length)) {
      bytes += encodedBytesMax(entry);
      if (bytes > bytesMax && entries.length > 0) break;
      entries.push(entry);
    }
    return entries;
  }
}
