import type { Lsn, ReadEntry, WriteAheadLog } from '@engram/replication';
import type { LoggedEntry, ReplicationEffect } from '@engram/replication/core';

type ReadLog = Extract<ReplicationEffect, { kind: 'read-log' }>;

export interface LogChunk {
  readonly entries: readonly LoggedEntry[];
  readonly next: Lsn;
  readonly end: boolean;
}

/** Maximum number of idle cursors. Each keeps a segment file open, which retention may already have removed. */
const keptMax = 8;
/**
 * Maximum number of entries that one read passes over. A read without matching entries would otherwise delay
 * everything else.
 */
const walkedMax = 16_384;

/**
 * Reads the log in chunks, for followers that are behind. A cursor that has not reached the end of the log is kept
 * where it stopped, because a new one would have to scan the whole segment up to that position.
 */
export class LogCursors {
  readonly #log: Pick<WriteAheadLog, 'read' | 'status'>;
  /** Idle cursors by the position at which they continue. The most recently used one is the last. */
  readonly #kept = new Map<number, AsyncIterator<ReadEntry>>();
  #first = 0;

  constructor(log: Pick<WriteAheadLog, 'read' | 'status'>) {
    this.#log = log;
  }

  get kept(): number {
    return this.#kept.size;
  }

  /** Reads matching entries up to the limits. Returns at least one if there is one among the entries read. */
  async read({
    from,
    partitions,
    entriesMax,
    bytesMax,
  }: Pick<ReadLog, 'from' | 'partitions' | 'entriesMax' | 'bytesMax'>): Promise<LogChunk> {
    const wanted = new Set(partitions);
    const start = Math.max(from, this.#log.status().firstLsn) as Lsn;
    const walk = this.#take(start) ?? this.#log.read(start)[Symbol.asyncIterator]();
    const entries: LoggedEntry[] = [];
    let bytes = 0;
    let next = start;
    for (let walked = 0; walked < walkedMax && entries.length < entriesMax && bytes < bytesMax; walked++) {
      const { value, done } = await walk.next();
      if (done === true) return { entries, next, end: true };
      const { lsn, entry } = value as ReadEntry;
      next = (lsn + 1) as Lsn;
      if (!wanted.has(entry.partition)) continue;
      // The payload is a view of the megabyte that was read. A copy lets that buffer go while the entry waits to be
      // sent.
      entries.push({ lsn, entry: { ...entry, payload: Uint8Array.from(entry.payload) } });
      bytes += entry.payload.length;
    }
    await this.#lay(next, walk);
    return { entries, next, end: false };
  }

  /** Closes the cursors whose last entry was before `first`, because their files were removed. */
  async trimmed(first: Lsn): Promise<void> {
    this.#first = first;
    for (const at of [...this.#kept.keys()]) if (at <= first) await this.#take(at as Lsn)?.return?.();
  }

  async close(): Promise<void> {
    await this.trimmed(Infinity as Lsn);
  }

  #take(at: Lsn): AsyncIterator<ReadEntry> | undefined {
    const walk = this.#kept.get(at);
    this.#kept.delete(at);
    return walk;
  }

  async #lay(at: Lsn, walk: AsyncIterator<ReadEntry>): Promise<void> {
    // Its file was removed during the read.
    if (at <= this.#first) return void (await walk.return?.());
    const other = this.#take(at);
    this.#kept.set(at, walk);
    await other?.return?.();
    if (this.#kept.size <= keptMax) return;
    const [oldest] = this.#kept.keys();
    await this.#take(oldest as Lsn)?.return?.();
  }
}
