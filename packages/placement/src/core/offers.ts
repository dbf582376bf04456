/** The order in which a node offers its replicas to another. */
import { hash64 } from '@engram/kernel';
import type { Layout } from './layout.js';
import { scatter, type SortedList } from './orderings.js';

interface Queue {
  readonly partitions: readonly number[];
  /** Where the last search ended. What lies before it was given away or refused. */
  at: number;
}

/**
 * Each receiver has its own order of the partitions. With one order for all, the nodes that join one after another would
 * share the same few partitions, and the loss of one would burden only those.
 *
 * The order depends on nothing but the receiver's id, so a plan that is repeated halfway chooses mostly the same moves.
 */
export class Offers {
  readonly #layout: Layout;
  readonly #movable: readonly SortedList[];
  /** By giver, and then by receiver. */
  readonly #queues: readonly Map<number, Queue>[];
  /** By receiver. Most nodes receive nothing, and need none. */
  readonly #salts = new Map<number, number>();

  constructor(layout: Layout, movable: readonly SortedList[]) {
    this.#layout = layout;
    this.#movable = movable;
    this.#queues = layout.nodes.map(() => new Map());
  }

  /** Offers each partition that `from` may give away, until `takes` returns true. */
  search(from: number, to: number, takes: (partition: number) => boolean): void {
    const queue = this.#queueOf(from, to);
    const { partitions } = queue;
    for (let left = partitions.length; left > 0; left--) {
      const partition = partitions[queue.at]!;
      if (this.#layout.replicas[partition]!.includes(from) && takes(partition)) return;
      queue.at = (queue.at + 1) % partitions.length;
    }
  }

  /** To be called when a node has gained a replica. */
  forget(node: number): void {
    this.#queues[node]!.clear();
  }

  #queueOf(from: number, to: number): Queue {
    const known = this.#queues[from]!.get(to);
    if (known) return known;
    const queue = { partitions: shuffled(this.#movable[from]!.items, this.#saltOf(to)), at: 0 };
    this.#queues[from]!.set(to, queue);
    return queue;
  }

  #saltOf(node: number): number {
    const salt = this.#salts.get(node) ?? Number(BigInt.asUintN(32, hash64(this.#layout.nodes[node]!.id)));
    this.#salts.set(node, salt);
    return salt;
  }
}

/** Sorts plain numbers, with a hash in the high bits and an index in the low ones, which is faster than a comparator. */
function shuffled(partitions: readonly number[], salt: number): number[] {
  const count = partitions.length;
  const keys = new Float64Array(count);
  for (let at = 0; at < count; at++) keys[at] = (scatter(partitions[at]!, salt) >>> 8) * count + at;
  keys.sort();
  return partitions.map((_, at) => partitions[keys[at]! % count]!);
}
