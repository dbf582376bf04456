/** How the steps of a plan order nodes and partitions. Each order is total, so the same input gives the same plan. */

/** Returns the candidate with the lowest score. Scores are compared element by element. */
export function best(
  candidates: readonly number[],
  score: (candidate: number) => readonly number[],
): number | undefined {
  let winner: number | undefined;
  let least: readonly number[] = [];
  for (const candidate of candidates) {
    const scored = score(candidate);
    const at = scored.findIndex((value, place) => value !== least[place]);
    if (winner === undefined || (at >= 0 && scored[at]! < least[at]!)) {
      winner = candidate;
      least = scored;
    }
  }
  return winner;
}

/** Breaks ties differently for each partition, so that no two nodes hold exactly the same partitions. */
export function scatter(partition: number, node: number): number {
  let mixed = Math.imul(partition + 1, 0x9e3779b1) ^ Math.imul(node + 1, 0x85ebca77);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0xc2b2ae3d);
  return (mixed ^ (mixed >>> 13)) >>> 0;
}

/** Numbers in the order of a key, and then of their values. Delete a number before its key changes, and add it again. */
export class SortedList {
  readonly items: number[];
  readonly #compare: (a: number, b: number) => number;

  constructor(items: readonly number[] = [], keyOf: (item: number) => number = () => 0) {
    this.#compare = (a, b) => keyOf(a) - keyOf(b) || a - b;
    this.items = items.toSorted(this.#compare);
  }

  add(item: number): void {
    let low = 0;
    let high = this.items.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#compare(this.items[middle]!, item) < 0) low = middle + 1;
      else high = middle;
    }
    this.items.splice(low, 0, item);
  }

  delete(item: number): void {
    this.items.splice(this.items.indexOf(item), 1);
  }
}
