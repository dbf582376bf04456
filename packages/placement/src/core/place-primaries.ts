/** The step of a plan that chooses the primary of each partition among its replicas. */
import type { Layout } from './layout.js';
import { imbalanceOf, nodeShares } from './node-shares.js';
import { best, scatter, SortedList } from './orderings.js';

interface Handover {
  readonly partition: number;
  readonly to: number;
}

/** Differences of relative loads below this are rounding errors. */
const epsilon = 1e-9;
/** A chain may pass through a node that is this much fuller than its first node, if that adds nothing to its load. */
const chainSlack = 0.02;
/** An empty node asks only this many of the fullest nodes for a primary, because each costs a search. */
const donorsMax = 32;

/**
 * Keeps each primary where possible, and then levels the primary loads.
 *
 * Invariant: a partition that has lost a replica gets a primary that has its data, if such a node can be primary.
 */
export function placePrimaries(layout: Layout): {
  readonly primaries: readonly number[];
  readonly primaryImbalance: number;
} {
  const primaries = new Primaries(layout);
  const isOff = (node: number): boolean => Math.abs(primaries.relativeLoad(node) - 1) > layout.options.tolerance;
  if (layout.takers.some(isOff)) new PrimaryLeveller(layout, primaries).level();
  return { primaries: primaries.nodeOf, primaryImbalance: imbalanceOf(primaries.load, primaries.share) };
}

/** The primary of each partition, and the resulting load of each node. */
class Primaries {
  readonly nodeOf: number[];
  readonly load: number[];
  readonly share: readonly number[];
  /** The nodes that may be primary of each partition. */
  readonly eligible: readonly (readonly number[])[];

  constructor(layout: Layout) {
    const { replicas, weight, isActive } = layout;
    this.nodeOf = [...layout.primary];
    this.load = layout.nodes.map(() => 0);
    this.share = nodeShares(layout.nodes, layout.options.strategy, layout.totalWeight, 1);
    this.eligible = replicas.map((_, partition) => eligibleFor(layout, partition));
    const vacant: number[] = [];
    for (const [partition, node] of this.nodeOf.entries()) {
      if (isActive[node] && replicas[partition]!.includes(node)) this.load[node]! += weight[partition]!;
      else vacant.push(partition);
    }
    for (const partition of vacant) {
      const chosen = best(this.eligible[partition]!, (node) => [
        isActive[node] ? this.relativeLoad(node, weight[partition]!) : 0,
        scatter(partition, node),
      ])!;
      this.nodeOf[partition] = chosen;
      this.load[chosen]! += weight[partition]!;
    }
  }

  /** The primary load of a node as a multiple of its share, after a change by `added`. */
  relativeLoad(node: number, added = 0): number {
    return (this.load[node]! + added) / this.share[node]!;
  }
}

/**
 * The active replicas, and after a loss only those with the data. A draining node is eligible if no replica is active,
 * or if the primary is gone and no active node has the data.
 */
function eligibleFor(layout: Layout, partition: number): readonly number[] {
  const replicas = layout.replicas[partition]!;
  const active = replicas.filter((node) => layout.isActive[node]);
  if (layout.hasLostReplica[partition]) {
    const withData = replicas.filter((node) => layout.hasData(partition, node));
    const activeWithData = withData.filter((node) => layout.isActive[node]);
    if (activeWithData.length > 0) return activeWithData;
    if (withData.length > 0 && layout.hasLostPrimary(partition)) return withData;
  }
  return active.length > 0 ? active : replicas;
}

/** Passes primaries, directly or through other nodes, from nodes with many to nodes with few. */
class PrimaryLeveller {
  readonly #layout: Layout;
  readonly #primaries: Primaries;
  /** The active nodes, the fullest first. */
  readonly #byLoad: SortedList;
  /** The partitions of which each node is primary. */
  readonly #led: readonly SortedList[];
  /** For each node, the weight of the lightest partition for which it and another node are eligible. */
  readonly #lightest: number[];
  readonly #search: ChainSearch;
  #chainsLeft: number;

  constructor(layout: Layout, primaries: Primaries) {
    this.#layout = layout;
    this.#primaries = primaries;
    this.#byLoad = new SortedList(layout.takers, (node) => -primaries.relativeLoad(node));
    this.#chainsLeft = 2 * primaries.nodeOf.length;
    this.#lightest = layout.nodes.map(() => Infinity);
    const led = layout.nodes.map((): number[] => []);
    for (const [partition, eligible] of primaries.eligible.entries()) {
      led[primaries.nodeOf[partition]!]!.push(partition);
      if (eligible.length < 2) continue;
      for (const node of eligible) this.#lightest[node] = Math.min(this.#lightest[node]!, layout.weight[partition]!);
    }
    this.#led = led.map((partitions) => new SortedList(partitions));
    this.#search = new ChainSearch(primaries, this.#led);
  }

  /** Runs rounds until one changes nothing. A node that finds no partner is not asked again before the next round. */
  level(): void {
    let leftBefore = Infinity;
    while (this.#chainsLeft < leftBefore) {
      leftBefore = this.#chainsLeft;
      const stuck = new Set<number>();
      while (this.#chainsLeft > 0 && this.#passOne(stuck)) this.#chainsLeft--;
    }
  }

  /** Relieves the fullest node that can give a primary away, or else fills the emptiest that can take one. */
  #passOne(stuck: Set<number>): boolean {
    const nodes = this.#byLoad.items;
    const primaries = this.#primaries;
    const margin = this.#layout.options.tolerance / 2;
    for (const from of nodes) {
      if (!(primaries.relativeLoad(from) > 1 + margin)) break;
      if (stuck.has(from)) continue;
      if (nodes.findLastIndex((to) => this.#pass(from, to)) >= 0) return true;
      stuck.add(from);
    }
    for (let at = nodes.length - 1; at >= 0 && primaries.relativeLoad(nodes[at]!) < 1 - margin; at--) {
      const to = nodes[at]!;
      if (stuck.has(to)) continue;
      if (nodes.slice(0, donorsMax).some((from) => this.#pass(from, to))) return true;
      stuck.add(to);
    }
    return false;
  }

  /** Passes the primary of each partition along a chain from one node to another, if the loads then differ less. */
  #pass(from: number, to: number): boolean {
    const primaries = this.#primaries;
    const { weight } = this.#layout;
    const limit = primaries.relativeLoad(from) - epsilon;
    if (!(primaries.relativeLoad(to, this.#lightest[to]) < limit)) return false;
    const chain = this.#search.chain(from, to);
    if (chain === undefined) return false;
    let passedOn = 0;
    for (const handover of chain) {
      const gain = weight[handover.partition]! - passedOn;
      const slack = gain > 0 ? 0 : chainSlack;
      if (primaries.relativeLoad(handover.to, gain) - slack >= limit) return false;
      passedOn = weight[handover.partition]!;
    }
    for (const handover of chain) this.#handOver(handover);
    this.#search.reset();
    return true;
  }

  #handOver({ partition, to }: Handover): void {
    const { nodeOf, load } = this.#primaries;
    const from = nodeOf[partition]!;
    this.#byLoad.delete(from);
    this.#byLoad.delete(to);
    nodeOf[partition] = to;
    load[from]! -= this.#layout.weight[partition]!;
    load[to]! += this.#layout.weight[partition]!;
    this.#byLoad.add(from);
    this.#byLoad.add(to);
    this.#led[from]!.delete(partition);
    this.#led[to]!.add(partition);
  }
}

/** A breadth-first search for the shortest chain of handovers. Further questions about one start continue the search. */
class ChainSearch {
  readonly #primaries: Primaries;
  readonly #led: readonly SortedList[];
  /** The partitions for which each node is eligible. */
  readonly #eligibleFor: readonly number[][];
  /** The nodes that were reached, in order. The first is the start. */
  #queue: number[] = [];
  #expanded = 0;
  /** For each node, its index in the queue, or -1. */
  readonly #position: Int32Array;
  /** For each node in the queue but the first, the partition over which it was reached. */
  readonly #partitionTo: Int32Array;

  constructor(primaries: Primaries, led: readonly SortedList[]) {
    this.#primaries = primaries;
    this.#led = led;
    this.#position = new Int32Array(led.length);
    this.#partitionTo = new Int32Array(led.length);
    this.#eligibleFor = led.map(() => []);
    for (const [partition, nodes] of primaries.eligible.entries())
      for (const node of nodes) this.#eligibleFor[node]!.push(partition);
  }

  /** To be called when a primary has changed. */
  reset(): void {
    this.#queue = [];
  }

  /** The handovers that lead from one node to another, the last one first. Undefined if there is no such chain. */
  chain(from: number, to: number): Handover[] | undefined {
    // Whatever a complete search did not reach is out of reach for all the nodes that it did reach.
    const isComplete = this.#queue.length > 0 && this.#expanded === this.#queue.length;
    if (isComplete && this.#position[from] !== -1 && this.#position[to] === -1) return undefined;
    if (this.#queue[0] !== from) this.#start(from);
    const last = this.#position[to] === -1 ? this.#searchFor(to) : this.#partitionTo[to];
    if (last === undefined) return undefined;
    const { nodeOf } = this.#primaries;
    const chain = [{ partition: last, to }];
    for (let node = nodeOf[last]!; node !== from; node = nodeOf[this.#partitionTo[node]!]!)
      chain.push({ partition: this.#partitionTo[node]!, to: node });
    return chain;
  }

  #start(from: number): void {
    this.#queue = [from];
    this.#expanded = 0;
    this.#position.fill(-1);
    this.#position[from] = 0;
    this.#expandNext();
  }

  /** Ends one step early, at the first node that could hand a partition to `to`. That saves the largest step. */
  #searchFor(to: number): number | undefined {
    const { nodeOf } = this.#primaries;
    const followed = this.#eligibleFor[to]!.filter((partition) => nodeOf[partition] !== to);
    while (followed.length > 0) {
      let first: number | undefined;
      let firstPosition = Infinity;
      for (const partition of followed) {
        const position = this.#position[nodeOf[partition]!]!;
        if (position === -1 || position >= firstPosition) continue;
        first = partition;
        firstPosition = position;
      }
      if (first !== undefined || this.#expanded === this.#queue.length) return first;
      this.#expandNext();
    }
    return undefined;
  }

  #expandNext(): void {
    const node = this.#queue[this.#expanded]!;
    this.#expanded++;
    for (const partition of this.#led[node]!.items) {
      if (this.#queue.length === this.#position.length) return;
      for (const next of this.#primaries.eligible[partition]!) {
        if (this.#position[next] !== -1) continue;
        this.#position[next] = this.#queue.length;
        this.#partitionTo[next] = partition;
        this.#queue.push(next);
      }
    }
  }
}
