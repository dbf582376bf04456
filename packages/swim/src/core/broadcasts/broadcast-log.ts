import { instant, msBetween, type Instant, type NodeId } from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import { encodedBytesMax, type Broadcast, type OriginVersion } from './update.js';

/** Entries share slabs, because a buffer for each would take several times the memory of a small payload. */
export class LogEntry implements Broadcast {
  readonly topic: string;
  readonly isOmitted: boolean | undefined;
  /** When it was sent, by `clockMs`. An estimate that may be too late, but is never too early. */
  readonly sentMs: number;
  /** The memory of all earlier entries of its log. */
  readonly offset: number;
  /** Gossip has been given a copy, for the members that take nothing else. */
  isCopied = false;
  /** An upper bound of what it adds to a call. */
  readonly encodedBytes: number;
  readonly #slab: Uint8Array;
  readonly #start: number;
  readonly #end: number;

  /** Copies the payload into the slab. */
  constructor({ topic, bytes, isOmitted }: Broadcast, sentMs: number, offset: number, slab: Uint8Array, start: number) {
    slab.set(bytes, start);
    this.topic = topic;
    this.isOmitted = isOmitted;
    this.sentMs = sentMs;
    this.offset = offset;
    this.encodedBytes = encodedBytesMax({ topic, bytes });
    this.#slab = slab;
    this.#start = start;
    this.#end = start + bytes.length;
  }

  get bytes(): Uint8Array {
    return this.#slab.subarray(this.#start, this.#end);
  }
}

const slabBytesMax = 65_536;
const noSlab = new Uint8Array(0);

/** About what an entry takes in memory besides its topic and payload. */
const entryOverheadBytes = 256;

function memoryOf({ topic, bytes }: Broadcast): number {
  return entryOverheadBytes + topic.length + bytes.length;
}

/** The time as a plain number, because a broadcast may be older than the first instant of this process. */
export function clockMs(now: Instant): number {
  return msBetween(instant(0), now);
}

/** The recent broadcasts of one process, by sequence number and without gaps. Every member holds a copy. */
export class BroadcastLog {
  readonly origin: NodeId;
  readonly session: number;
  /** The highest version of its process that this node knows. */
  version: OriginVersion | undefined;
  /** Until when other members keep the entries before `first`, which this copy has skipped. By `clockMs`. */
  skippedUntilMs = -Infinity;
  /** A member that left has sent this copy entries from before its join. Perhaps no other member has them. */
  isBackfilled = false;
  /** In this node's own log: where the entries begin that other members need, and none has confirmed. */
  sharedEnd = Infinity;
  /** The length of the arc of the ring in which this node passes the log on. */
  arc = 0;
  /** Until when the tree counts as working for this copy, by `clockMs`. */
  fedUntilMs = -Infinity;
  readonly #entries = new Map<number, LogEntry>();
  #slab = noSlab;
  #slabUsed = 0;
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

  append(broadcast: Broadcast, sentMs: number): LogEntry {
    const orderedMs = Math.max(sentMs, this.sentMs(this.end - 1));
    const entry = this.#newEntry(broadcast, orderedMs, this.#endOffset);
    this.#entries.set(this.end, entry);
    this.#endOffset += memoryOf(broadcast);
    return entry;
  }

  /** Adds the entry before `first`. `earlierMs` is when the one before that was sent. */
  prepend(broadcast: Broadcast, earlierMs: number): void {
    assert(this.#first > 0, 'no entry precedes the first broadcast');
    const offset = this.#endOffset - this.bytes - memoryOf(broadcast);
    this.#entries.set(this.#first - 1, this.#newEntry(broadcast, this.#droppedMs, offset));
    this.#first--;
    this.#droppedMs = Math.min(this.#droppedMs, earlierMs);
  }

  /** Drops everything before `first`, which may lie beyond the end. `sentMs` belongs to the last of these. */
  dropBefore(first: number, sentMs = this.sentMs(first - 1)): void {
    assert(first >= this.#first, 'dropping adds no entries', { first });
    this.#droppedMs = Math.max(sentMs, this.sentMs(Math.min(first, this.end) - 1));
    for (let sequence = Math.min(first, this.end) - 1; sequence >= this.#first; sequence--)
      this.#entries.delete(sequence);
    if (first > this.#first) this.skippedUntilMs = -Infinity;
    this.#first = first;
    if (this.#entries.size === 0) this.#renewSlab(0);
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

  /** The first of the entries before `end` that together take at most `bytesMax` of memory. */
  firstWithin(end: number, bytesMax: number): number {
    const laterBytes = this.bytesFrom(end);
    let first = end;
    while (first > this.#first && this.bytesFrom(first - 1) - laterBytes <= bytesMax) first--;
    return first;
  }

  /** The entries from `first` on that fit into `bytesMax`. The first one always fits. */
  read(first: number, bytesMax: number): readonly LogEntry[] {
    const entries: LogEntry[] = [];
    let bytes = 0;
    for (let entry = this.get(first); entry; entry = this.get(first + entries.length)) {
      bytes += entry.encodedBytes;
      if (bytes > bytesMax && entries.length > 0) break;
      entries.push(entry);
    }
    return entries;
  }

  /** The last of the entries from `first` to before `end` that fit into `bytesMax`. One always fits. */
  readLast(first: number, end: number, bytesMax: number): readonly LogEntry[] {
    const entries: LogEntry[] = [];
    let bytes = 0;
    for (let sequence = end - 1; sequence >= first; sequence--) {
      const entry = this.get(sequence)!;
      bytes += entry.encodedBytes;
      if (bytes > bytesMax && entries.length > 0) break;
      entries.push(entry);
    }
    return entries.reverse();
  }

  #newEntry(broadcast: Broadcast, sentMs: number, offset: number): LogEntry {
    const { length } = broadcast.bytes;
    if (this.#slabUsed + length > this.#slab.length) this.#renewSlab(length);
    const entry = new LogEntry(broadcast, sentMs, offset, this.#slab, this.#slabUsed);
    this.#slabUsed += length;
    return entry;
  }

  /** A slab grows with the log, and holds a whole number of such payloads, so that little of it stays unused. */
  #renewSlab(payloadBytes: number): void {
    const count = Math.floor(Math.min(slabBytesMax, this.bytes / 8) / payloadBytes);
    this.#slab = payloadBytes === 0 ? noSlab : new Uint8Array(Math.max(1, count) * payloadBytes);
    this.#slabUsed = 0;
  }
}
