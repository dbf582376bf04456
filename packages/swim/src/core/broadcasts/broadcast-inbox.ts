import type { Batch, Broadcast } from './batch.js';

/** Decides which broadcasts of a batch of release 0.6.0 are new. Batches may be repeated, overlap, and overtake each other. */
export class BroadcastInbox {
  readonly #sessionsMax: number;
  /** For each sending process, the lowest sequence number that may still be delivered. The longest silent is first. */
  readonly #cursors = new Map<string, { next: number }>();

  constructor(sessionsMax: number) {
    this.#sessionsMax = sessionsMax;
  }

  /**
   * Yields what the application must get, in order. A broadcast counts as delivered when it is yielded, so the caller
   * may stop early, or read several batches in turns.
   */
  *read({ origin, session, first, followsGap, broadcasts }: Batch): Generator<Broadcast | 'gap'> {
    const cursor = this.#cursorOf(`${origin}/${session}`);
    if (followsGap && cursor.next < first) {
      cursor.next = first;
      yield 'gap';
    }
    for (const [index, broadcast] of broadcasts.entries()) {
      if (first + index < cursor.next) continue;
      cursor.next = first + index + 1;
      yield broadcast;
    }
  }

  #cursorOf(key: string): { next: number } {
    const cursor = this.#cursors.get(key) ?? { next: 0 };
    this.#cursors.delete(key);
    this.#cursors.set(key, cursor);
    if (this.#cursors.size > this.#sessionsMax) this.#cursors.delete(this.#cursors.keys().next().value!);
    return cursor;
  }
}
