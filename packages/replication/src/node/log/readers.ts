import { onAbort } from '@engram/kernel/internal/node';
import { decodeEntry, type UserEntry } from '../../core/log/entry-forms.js';
import { positionOf, seqOf } from '../../core/log/ledger.js';
import type { CommittedEntry } from './durable-log.js';
import { isDescriptorShortage } from './descriptor-shortage.js';
import { closedError } from './errors.js';
import { keepingAlive } from './keep-alive.js';
import type { ReadBarrier } from './read-barrier.js';
import type { ReaderHold, ReaderHolds } from './reader-holds.js';
import type { ReplicaParts } from './replica-parts.js';

interface Reading {
  /** Undefined for the oldest entry. */
  readonly from: number | undefined;
  readonly signal: AbortSignal | undefined;
  readonly hold: ReaderHold;
  /** Whether the reader wants no more entries. */
  isLeft(): boolean;
}

/** The iterators over the committed entries. Each yields every entry from its position on, or throws. */
export class Readers {
  readonly #parts: ReplicaParts;
  readonly #barrier: ReadBarrier;
  readonly #holds: ReaderHolds;
  #isClosed = false;

  constructor(parts: ReplicaParts, barrier: ReadBarrier, holds: ReaderHolds) {
    this.#parts = parts;
    this.#barrier = barrier;
    this.#holds = holds;
  }

  /** @param isOver Ends the iterator, like `return`. */
  follow(from: number | undefined, signal?: AbortSignal, isOver = () => false): AsyncIterableIterator<CommittedEntry> {
    return this.#iterator(from, (hold, left) => {
      const isLeft = (): boolean => left.aborted || this.#isClosed || isOver();
      return this.#entries({ from, signal, hold, isLeft }, Infinity);
    });
  }

  read(from: number | undefined, signal: AbortSignal | undefined): AsyncIterableIterator<CommittedEntry> {
    return this.#iterator(from, (hold, left) => this.#read(from, signal, hold, left));
  }

  close(): void {
    this.#isClosed = true;
    this.#parts.driver.changes.notify();
  }

  #iterator(
    from: number | undefined,
    generate: (hold: ReaderHold, left: AbortSignal) => AsyncGenerator<CommittedEntry>,
  ): AsyncIterableIterator<CommittedEntry> {
    const hold = this.#holds.takeForReader((from ?? this.#parts.storage.firstPosition) - 1);
    const left = new AbortController();
    const entries = generate(hold, left.signal);
    // A generator queues these calls behind a `next` that waits.
    for (const name of ['return', 'throw'] as const) {
      const end = entries[name].bind(entries);
      entries[name] = (value: unknown) => {
        left.abort();
        hold.release();
        this.#parts.driver.changes.notify();
        return end(value);
      };
    }
    return entries;
  }

  async *#read(
    from: number | undefined,
    signal: AbortSignal | undefined,
    hold: ReaderHold,
    left: AbortSignal,
  ): AsyncGenerator<CommittedEntry> {
    signal?.throwIfAborted();
    const waiting = new AbortController();
    const stops = [signal, left].map((one) => onAbort(one, () => waiting.abort(one!.reason)));
    try {
      hold.wait();
      await keepingAlive(this.#parts.settings, this.#barrier.pass('read', waiting.signal));
    } catch (error) {
      hold.release();
      if (left.aborted) return;
      throw error;
    } finally {
      for (const stop of stops) stop();
    }
    const isLeft = (): boolean => {
      // The end of this iterator says that the reader has everything.
      if (this.#isClosed && !left.aborted) throw closedError();
      return left.aborted;
    };
    const { storage } = this.#parts;
    yield* this.#entries({ from, signal, hold, isLeft }, seqOf(storage.ledger.lastEntryUpTo(storage.committed)));
  }

  async *#entries({ from, signal, hold, isLeft }: Reading, lastSeq: number): AsyncGenerator<CommittedEntry> {
    const { storage, driver } = this.#parts;
    const { changes } = driver;
    // An empty replica learns only from its primary where the log begins, so the oldest entry is looked up late.
    let start = from === undefined ? undefined : seqOf(Math.max(1, from));
    let next = start;
    const wanted = (): number => next ?? seqOf(storage.firstPosition);
    const goesOn = (): boolean => {
      signal?.throwIfAborted();
      if (isLeft()) return false;
      if (changes.ended) throw changes.ended;
      return true;
    };
    try {
      while (wanted() <= lastSeq && goesOn()) {
        if (storage.committed < wanted()) {
          hold.wait();
          await changes.until(() => isLeft() || storage.committed >= wanted(), signal);
          continue;
        }
        start ??= wanted();
        const batch = await storage.readCommitted(wanted()).catch((error: unknown) => {
          // `follow` has no end, so it waits for a descriptor. `read` is refused, like any other call.
          if (lastSeq < Infinity || !isDescriptorShortage(error)) throw error;
        });
        if (!batch) {
          hold.wait();
          const isOver = (): boolean => isLeft() || driver.descriptors.problem === undefined;
          await keepingAlive(this.#parts.settings, changes.until(isOver, signal));
          continue;
        }
        for (const stored of batch) {
          if (stored.seq > lastSeq) return;
          const content = decodeEntry(stored);
          // A list is stored at its last position, and may begin before the reader does.
          for (const entry of content.kind === 'entries' ? content.entries : []) {
            if (entry.seq < start) continue;
            if (!goesOn()) return;
            hold.moveTo(positionOf(entry.seq));
            yield committedEntry(entry);
          }
          next = stored.seq + 1;
        }
        hold.moveTo(positionOf(wanted() - 1));
      }
    } finally {
      hold.release();
    }
  }
}

function committedEntry({ seq, bytes, firstSeq }: UserEntry): CommittedEntry {
  const entry = { position: positionOf(seq), bytes: Buffer.from(bytes) };
  return firstSeq === undefined ? entry : { ...entry, firstPosition: positionOf(firstSeq) };
}
