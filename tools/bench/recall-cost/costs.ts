import { table } from '../locomo/report.js';
import { median } from '../ratio.js';

/** Something of the other checkout, and the same of this one. */
export type Pair<Item> = readonly [theirs: Item, ours: Item];

/** What two checkouts spend, by a label that ends with the unit. */
export class Costs {
  readonly #rounds = new Map<string, Pair<number>[]>();

  /** Records one round. */
  add(label: string, cost: Pair<number>, divisor = 1): void {
    this.#rounds.set(label, [...(this.#rounds.get(label) ?? []), [cost[0] / divisor, cost[1] / divisor]]);
  }

  /** The medians of the rounds, and the range of their ratios. */
  render(title: string): string {
    const rows = [...this.#rounds].map(([label, rounds]) => {
      const ratios = rounds.map(([theirs, ours]) => ours / theirs);
      const figures = [rounds.map(([theirs]) => theirs), rounds.map(([, ours]) => ours), ratios].map(median);
      return [
        label,
        ...figures.map((figure) => figure.toFixed(2)),
        `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`,
      ];
    });
    return table([title, 'the other', 'this', 'ratio', 'rounds'], rows).join('\n');
  }
}

/**
 * Gives each slice of work to both sides, and sums what it costs them. Short turns expose both to the same load of the
 * machine, and they take turns to go first, from one round to the next too.
 */
export async function inTurns<Side, Slice>(
  sides: Pair<Side>,
  slices: Iterable<Slice>,
  costOf: (side: Side, slice: Slice) => Promise<number>,
  round = 0,
): Promise<Pair<number>> {
  const sums: [number, number] = [0, 0];
  const order: (0 | 1)[] = round % 2 === 0 ? [0, 1] : [1, 0];
  for (const slice of slices) {
    for (const at of order) sums[at] += await costOf(sides[at], slice);
    order.reverse();
  }
  return sums;
}

export function* slicesOf<Item>(items: readonly Item[], size: number): Generator<Item[]> {
  for (let from = 0; from < items.length; from += size) yield items.slice(from, from + size);
}
