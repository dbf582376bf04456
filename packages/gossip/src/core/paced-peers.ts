import { plusMs, type Instant } from '@engram/kernel';

/** The next new peer waits this long after the last one was admitted or has brought records. */
const paceMs = 250;

/**
 * Admits new peers to the comparisons one after the other. After a split, all of them differ by the same records, and
 * comparisons that ran at once would each fetch them.
 */
export class PacedPeers {
  #admitted: readonly string[] = [];
  #waiting: readonly string[] = [];
  #nextAt: Instant | undefined;

  get admitted(): readonly string[] {
    return this.#admitted;
  }

  setPeers(peers: readonly string[]): void {
    const listed = new Set(peers);
    this.#admitted = this.#admitted.filter((name) => listed.has(name));
    const admitted = new Set(this.#admitted);
    this.#waiting = peers.filter((name) => !admitted.has(name));
  }

  /** Returns whether it has admitted one. */
  admitDue(now: Instant): boolean {
    const [next, ...rest] = this.#waiting;
    if (next === undefined || (this.#nextAt !== undefined && now < this.#nextAt)) return false;
    this.#admitted = [...this.#admitted, next];
    this.#waiting = rest;
    this.#nextAt = plusMs(now, paceMs);
    return true;
  }

  repaired(now: Instant): void {
    this.#nextAt = plusMs(now, paceMs);
  }

  /** Nothing is on its way from this peer. */
  equal(name: string): void {
    if (name === this.#admitted.at(-1)) this.#nextAt = undefined;
  }

  /** Nothing is on its way from a peer that lacks the map. */
  absent(names: ReadonlySet<string>): void {
    const last = this.#admitted.at(-1);
    if (last !== undefined && names.has(last)) this.equal(last);
  }

  nextWake(): Instant | undefined {
    return this.#waiting.length > 0 ? this.#nextAt : undefined;
  }
}
