import { plusMs, type Instant } from '@engram/kernel';
import { nameOf, type RecordId } from './map-trees.js';
import type { Route } from './routes.js';

export interface EarlyDelta extends RecordId {
  readonly json: string;
  readonly from: string;
  readonly route: Route;
}

/** What is missing is probably on its way from another writer. */
const waitMs = 250;
/** Time for a whole record to arrive, before the next peer is asked. */
const askedMs = 3_000;
const perRecordMax = 1_024;
const lengthMax = 8 * 1024 * 1024;

/** Deltas that build on changes which have not arrived. They wait briefly, and then their sender is asked for the record. */
export class EarlyDeltas {
  readonly #waiting = new Map<string, { deltas: EarlyDelta[]; askAt: Instant }>();
  #length = 0;

  /** What does not fit is left to a comparison. */
  add(delta: EarlyDelta, now: Instant): void {
    const waiting = this.#waiting.get(nameOf(delta)) ?? { deltas: [], askAt: plusMs(now, waitMs) };
    if (waiting.deltas.length === perRecordMax || this.#length > lengthMax) return;
    this.#waiting.set(nameOf(delta), waiting);
    waiting.deltas.push(delta);
    this.#length += delta.json.length;
  }

  /** Offers the deltas of changed records to `merge`, until it takes no more. */
  retry(changed: readonly RecordId[], now: Instant, merge: (delta: EarlyDelta) => boolean): void {
    if (this.#waiting.size === 0) return;
    for (const name of new Set(changed.map(nameOf))) {
      const waiting = this.#waiting.get(name);
      if (!waiting) continue;
      const [oldest] = waiting.deltas;
      for (let before = Infinity; waiting.deltas.length < before;) {
        before = waiting.deltas.length;
        waiting.deltas = this.#without(waiting.deltas, merge);
      }
      if (waiting.deltas[0] === oldest) continue;
      if (waiting.deltas.length === 0) this.#waiting.delete(name);
      else waiting.askAt = plusMs(now, waitMs);
    }
  }

  /** The records to ask for, and whom. */
  due(now: Instant): readonly EarlyDelta[] {
    const due: EarlyDelta[] = [];
    for (const [name, waiting] of this.#waiting) {
      if (waiting.askAt > now) continue;
      const [oldest] = waiting.deltas;
      if (oldest) due.push(oldest);
      else this.#waiting.delete(name);
      waiting.deltas = this.#without(waiting.deltas, ({ from }) => from === oldest!.from);
      waiting.askAt = plusMs(now, askedMs);
    }
    return due;
  }

  nextWake(): Instant | undefined {
    let next: Instant | undefined;
    for (const { askAt } of this.#waiting.values()) if (next === undefined || askAt < next) next = askAt;
    return next;
  }

  #without(deltas: readonly EarlyDelta[], isDone: (delta: EarlyDelta) => boolean): EarlyDelta[] {
    return deltas.filter((delta) => {
      if (!isDone(delta)) return true;
      this.#length -= delta.json.length;
      return false;
    });
  }
}
