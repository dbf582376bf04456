import type { Clock, EngramError } from '@engram/kernel';
import { lookupWithin, type Lookup } from './lookup.js';

const namesMax = 1_024;

/**
 * Lookups with a timeout, where an answer that came too late serves the next lookup that times out. While the first name server
 * is down, the system gives every answer only after five seconds, and no name would ever resolve without this.
 */
export class PatientLookups {
  readonly #limitMs: number;
  readonly #clock: Clock | undefined;
  /** The names whose last lookup has timed out. A late answer is used once, and never after a timely outcome. */
  readonly #slow = new Map<string, { late?: readonly string[] }>();

  constructor(limitMs: number, clock: Clock | undefined) {
    this.#limitMs = limitMs;
    this.#clock = clock;
  }

  async run(lookup: Lookup, name: string, signal: AbortSignal | undefined): Promise<readonly string[]> {
    let asked: ReturnType<Lookup> | undefined;
    try {
      const answer = await lookupWithin(() => (asked = lookup(name)), name, this.#limitMs, signal, this.#clock);
      this.#slow.delete(name);
      return answer;
    } catch (error) {
      if (!asked || signal?.aborted) throw error;
      if ((error as EngramError).code === 'deadline_exceeded') {
        const late = this.#swapLate(name, asked);
        if (late) return late;
      } else this.#slow.delete(name);
      throw error;
    }
  }

  /** Takes the late answer of an earlier lookup, and lets `next` take its place. */
  #swapLate(name: string, next: ReturnType<Lookup>): readonly string[] | undefined {
    const slot = this.#slow.get(name) ?? {};
    this.#slow.set(name, slot);
    if (this.#slow.size > namesMax) this.#slow.delete(this.#slow.keys().next().value!);
    const { late } = slot;
    delete slot.late;
    next.then(
      (answer) => (slot.late = answer),
      () => undefined,
    );
    return late;
  }
}
