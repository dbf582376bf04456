import { compare, type HitOrder } from './merge-hits.js';

/** The worst hit that can still be in a result, by the shards that have answered. It tells when a stream can be cut. */
export class Cutoff<Hit> {
  readonly #hitOrder: HitOrder<Hit>;
  readonly #limit: number;
  #best: readonly Hit[] = [];
  /** Merged only when a stream asks, so that a search without streams pays nothing. */
  #unmerged: (readonly Hit[])[] = [];

  constructor(hitOrder: HitOrder<Hit>, limit: number) {
    this.#hitOrder = hitOrder;
    this.#limit = limit;
  }

  add(hits: readonly Hit[]): void {
    this.#unmerged.push(hits);
  }

  /** Whether enough better hits are known. */
  excludes(hit: Hit): boolean {
    if (this.#unmerged.length > 0) this.#merge();
    return this.#isWorse(hit);
  }

  /** Leaves out the hits that earlier merges have ruled out, so that they are not sorted again. */
  trimmed(hits: readonly Hit[]): readonly Hit[] {
    return this.#best.length < this.#limit ? hits : hits.filter((hit) => !this.#isWorse(hit));
  }

  /** Cheaper than `mergeHits`, because the order of equal hits does not move the cutoff. */
  #merge(): void {
    const { order, key } = this.#hitOrder;
    // A hit that cannot be compared with itself would disorder the others. Without it, a stream is cut later at worst.
    const isRegular = (hit: Hit): boolean => !Number.isNaN(compare(order, hit, hit));
    const candidates = this.#best.concat(...this.#unmerged.map((hits) => this.trimmed(hits).filter(isRegular)));
    candidates.sort((a, b) => compare(order, a, b));
    const keys = new Set<string>();
    const best: Hit[] = [];
    for (const hit of candidates) {
      keys.add(key(hit));
      if (keys.size > best.length) best.push(hit);
      if (best.length === this.#limit) break;
    }
    this.#best = best;
    this.#unmerged = [];
  }

  #isWorse(hit: Hit): boolean {
    const { order } = this.#hitOrder;
    const worst = this.#best[this.#limit - 1];
    // An order such as `a > b ? 1 : -1` gives -1 for a tie, in both directions.
    return worst !== undefined && compare(order, worst, hit) < 0 && !(compare(order, hit, worst) < 0);
  }
}
