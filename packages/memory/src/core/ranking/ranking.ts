/**
 * Whether `a` ranks before `b`. Must be a total order: of two different candidates exactly one ranks before the other.
 */
export type RanksBefore = (a: number, b: number) => boolean;

/**
 * Selects the best `limit` of many candidates without sorting them all: a heap with the worst selected candidate on
 * top. The result depends only on the order relation and not on the sequence in which candidates are offered.
 */
export class TopK {
  readonly #limit: number;
  readonly #before: RanksBefore;
  readonly #heap: number[] = [];

  constructor(limit: number, before: RanksBefore) {
    this.#limit = limit;
    this.#before = before;
  }

  /** The worst selected candidate once `limit` candidates are selected: a further candidate must rank before it. */
  get worstOfFull(): number | undefined {
    return this.#heap.length < this.#limit ? undefined : this.#heap[0];
  }

  offer(candidate: number): void {
    if (this.#heap.length < this.#limit) {
      this.#heap.push(candidate);
      this.#rise(this.#heap.length - 1);
    } else if (this.#limit > 0 && this.#before(candidate, this.#heap[0]!)) {
      this.#heap[0] = candidate;
      this.#sink();
    }
  }

  /** The selected candidates, best first. */
  inOrder(): number[] {
    return [...this.#heap].sort((a, b) => (this.#before(a, b) ? -1 : 1));
  }

  #rise(at: number): void {
    const heap = this.#heap;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!this.#before(heap[parent]!, heap[at]!)) return;
      swap(heap, at, parent);
      at = parent;
    }
  }

  #sink(): void {
    const heap = this.#heap;
    let at = 0;
    for (;;) {
      let worst = at;
      for (let child = 2 * at + 1; child <= 2 * at + 2; child++) {
        if (child < heap.length && this.#before(heap[worst]!, heap[child]!)) worst = child;
      }
      if (worst === at) return;
      swap(heap, at, worst);
      at = worst;
    }
  }
}

function swap(heap: number[], a: number, b: number): void {
  const kept = heap[a]!;
  heap[a] = heap[b]!;
  heap[b] = kept;
}
