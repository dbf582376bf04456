/** The step of a plan that keeps two nodes from having too many partitions in common. */
import { keepsSpreadOver, type Layout } from './layout.js';

/** A node, and the node that holds the other replica of some of its partitions. */
type Pair = readonly [node: number, partner: number];

/** A swap can cost a copy, so its four pairs must be uneven by this part of a node's partitions, beyond chance. */
const gainMin = 0.1;

/**
 * With two replicas, a lost node's partitions fall to its partners, and their zones decide where the new replicas can go.
 * Moves for balance can make those pairs uneven: a node takes from another zone only the partitions whose other replica
 * is in a third, which may be a single node. Such new replicas swap places with replicas of other partitions.
 *
 * Invariant: each swap involves a replica that the plan copies to one of `nodes` anyway, and a partition that has data.
 * Settled tables and new tables therefore stay as they are.
 */
export function levelPairs(layout: Layout, nodes: readonly number[]): void {
  if (layout.wanted !== 2 || layout.holders.every((holders) => holders.length === 0)) return;
  const copiedTo = new Set(layout.replicas.flatMap((row, at) => row.filter((node) => !layout.hasData(at, node))));
  const receivers = nodes.filter((node) => copiedTo.has(node));
  if (receivers.length === 0) return;
  const pairs = new Pairs(layout);
  let hasSwapped = true;
  while (hasSwapped) {
    hasSwapped = false;
    for (const node of receivers)
      for (const partner of pairs.partnersOf(node)) if (pairs.relieve([node, partner])) hasSwapped = true;
  }
}

/** Each swap lowers the sum of the squared sizes of all pairs, each divided by its nodes' sizes, so the swaps end. */
class Pairs {
  readonly #layout: Layout;
  /** The partitions of each pair, by node and then by partner. */
  readonly #shared: readonly Map<number, Set<number>>[];
  /** The number of partitions of each node, which no swap changes. */
  readonly #held: number[];

  constructor(layout: Layout) {
    this.#layout = layout;
    this.#shared = layout.nodes.map(() => new Map());
    this.#held = layout.nodes.map(() => 0);
    for (const [partition, replicas] of layout.replicas.entries()) {
      if (replicas.length !== 2) continue;
      for (const node of replicas) this.#held[node]!++;
      for (const shared of this.#setsOf(partition)) shared.add(partition);
    }
  }

  partnersOf(node: number): number[] {
    return [...this.#shared[node]!.keys()];
  }

  /** Swaps one new replica of the pair's node, if that is worth it. */
  relieve(pair: Pair): boolean {
    const [node, partner] = pair;
    if (this.#density(node, partner, -1) * this.#held[node]! < gainMin / 2) return false;
    const given = this.#find(pair, (partition) => !this.#layout.hasData(partition, node));
    if (given === undefined) return false;
    for (const other of this.#betterPairs(pair)) {
      const taken = this.#find(other, (partition) => this.#canSwap(given, node, partition, other));
      if (taken === undefined) continue;
      this.#move(given, node, other[0]);
      this.#move(taken, other[0], node);
      return true;
    }
    return false;
  }

  /** The pairs with which a swap is worth it and keeps the spread, the best first. */
  #betterPairs(pair: Pair): Pair[] {
    const layout = this.#layout;
    const found: { other: Pair; gain: number }[] = [];
    for (const node of layout.takers) {
      if (pair.includes(node) || !layout.receives(node, true) || !this.#keepsSpread(pair, node)) continue;
      for (const partner of this.#shared[node]!.keys()) {
        const other: Pair = [node, partner];
        if (pair.includes(partner)) continue;
        const gain = this.#gain(pair, other);
        if (gain > gainMin && this.#keepsSpread(other, pair[0])) found.push({ other, gain });
      }
    }
    return found.sort((a, b) => b.gain - a.gain).map(({ other }) => other);
  }

  #keepsSpread(pair: Pair, to: number): boolean {
    const { domain, rack } = this.#layout;
    return keepsSpreadOver(domain, pair, pair[0], to) && keepsSpreadOver(rack, pair, pair[0], to);
  }

  /** How much denser two pairs are than those that a swap of their nodes makes. */
  #gain([a, partnerOfA]: Pair, [b, partnerOfB]: Pair): number {
    const before = this.#density(a, partnerOfA, -1) + this.#density(b, partnerOfB, -1);
    const after = this.#density(a, partnerOfB, 1) + this.#density(b, partnerOfA, 1);
    const held = this.#held;
    return (before - after) * Math.min(held[a]!, held[b]!, held[partnerOfA]!, held[partnerOfB]!);
  }

  /** The partitions of a pair in relation to its nodes' sizes, less or more what chance would explain. */
  #density(node: number, partner: number, sign: -1 | 1): number {
    const count = this.#shared[node]!.get(partner)?.size ?? 0;
    return (count + sign * Math.sqrt(count + 1)) / (this.#held[node]! * this.#held[partner]!);
  }

  /** Whether a replica with the data stays, and a difference in weight leaves both nodes balanced. */
  #canSwap(given: number, node: number, taken: number, [other, partner]: Pair): boolean {
    const { weight, load, share, options } = this.#layout;
    if (!this.#layout.hasData(taken, partner)) return false;
    const added = weight[taken]! - weight[given]!;
    const fits = (at: number, change: number): boolean =>
      Math.abs((load[at]! + change) / share[at]! - 1) <= options.tolerance / 2;
    return added === 0 || (fits(node, added) && fits(other, -added));
  }

  #find([node, partner]: Pair, isSuch: (partition: number) => boolean): number | undefined {
    for (const partition of this.#shared[node]!.get(partner)!) if (isSuch(partition)) return partition;
    return undefined;
  }

  #move(partition: number, from: number, to: number): void {
    for (const shared of this.#setsOf(partition)) shared.delete(partition);
    this.#layout.move(partition, from, to);
    for (const shared of this.#setsOf(partition)) shared.add(partition);
  }

  /** The set of the partition's pair, as each of its two nodes sees it. */
  #setsOf(partition: number): Set<number>[] {
    const replicas = this.#layout.replicas[partition]!;
    return replicas.map((node, at) => {
      const partner = replicas[1 - at]!;
      const shared = this.#shared[node]!.get(partner) ?? new Set();
      this.#shared[node]!.set(partner, shared);
      return shared;
    });
  }
}
