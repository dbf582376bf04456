import { hash64 } from '@engram/kernel';
import { MerkleTree } from 'merkletreejs';

/** Children of an inner node. Each level uses four more bits of the hash of a key. */
export const fanOut = 16;
/** Records per bucket at which the tree gets another level. */
const bucketRecordsMax = 8;
/** At this depth a tree has a million buckets. */
const depthMax = 5;
const digestMax = (1n << 64n) - 1n;

/** A node of the tree, and so all keys whose hash begins with its digits. Level 0 is the root. */
export interface TreeNode {
  readonly level: number;
  /** From 0 to 16^level − 1. */
  readonly index: number;
}

/**
 * The fingerprints of a set of records, in a tree that shows where two sets differ. The digest of a node is the sum of the
 * fingerprints below it, so neither the order nor the number of updates leaves a trace, and an update costs a few additions.
 * Two sets with equal sums can be constructed on purpose, so only trusted processes may write records.
 */
export class FingerprintTree {
  #buckets: Map<string, bigint>[] = Array.from({ length: fanOut }, () => new Map<string, bigint>());
  /** By level, the sum of each node. */
  #sums: BigUint64Array[] = [new BigUint64Array(1), new BigUint64Array(fanOut)];
  #size = 0;
  #root: string | undefined;

  /** Number of records. */
  get size(): number {
    return this.#size;
  }

  /** The level of the buckets. */
  get depth(): number {
    return this.#sums.length - 1;
  }

  /** The sum of all fingerprints. It changes with every record, and costs nothing to read. */
  get sum(): bigint {
    return this.#sums[0]![0]!;
  }

  /**
   * The root of a Merkle tree over the digests below the root. Equal sets have equal roots, in every process and at every
   * depth.
   */
  get root(): string {
    this.#root ??= rootOf(this.children({ level: 0, index: 0 }));
    return this.#root;
  }

  /** The fingerprint of a record. Undefined if there is none. */
  get(key: string): bigint | undefined {
    return this.#buckets[bucketOf(hash64(key), this.depth)]!.get(key);
  }

  /** Sets the fingerprint of a record, or removes it. */
  set(key: string, fingerprint: bigint | undefined): void {
    const hash = hash64(key);
    const bucket = this.#buckets[bucketOf(hash, this.depth)]!;
    const before = bucket.get(key);
    if (before === fingerprint) return;
    if (fingerprint === undefined) bucket.delete(key);
    else bucket.set(key, fingerprint);
    this.#size += (fingerprint === undefined ? 0 : 1) - (before === undefined ? 0 : 1);
    this.#add(hash, (fingerprint ?? 0n) - (before ?? 0n));
    if (this.#size > bucketRecordsMax * this.#buckets.length && this.depth < depthMax) this.#deepen();
  }

  /** The digests of the children of a node. For a bucket, they are computed from its records. */
  children({ level, index }: TreeNode): readonly bigint[] {
    const sums = this.#sums[level + 1];
    if (sums) return [...sums.subarray(index * fanOut, (index + 1) * fanOut)];
    const digests = new Array<bigint>(fanOut).fill(0n);
    for (const [key, fingerprint] of this.under({ level, index })) {
      const child = bucketOf(hash64(key), level + 1) % fanOut;
      digests[child] = (digests[child]! + fingerprint) & digestMax;
    }
    return digests;
  }

  /** The records under a node. */
  *under({ level, index }: TreeNode): IterableIterator<readonly [key: string, fingerprint: bigint]> {
    if (level <= this.depth) {
      const width = fanOut ** (this.depth - level);
      for (let bucket = index * width; bucket < (index + 1) * width; bucket++) yield* this.#buckets[bucket]!;
      return;
    }
    const bucket = Math.floor(index / fanOut ** (level - this.depth));
    for (const record of this.#buckets[bucket]!) if (bucketOf(hash64(record[0]), level) === index) yield record;
  }

  #add(hash: bigint, difference: bigint): void {
    this.#root = undefined;
    for (const [level, sums] of this.#sums.entries()) {
      const index = bucketOf(hash, level);
      sums[index] = BigInt.asUintN(64, sums[index]! + difference);
    }
  }

  #deepen(): void {
    const records = this.#buckets.flatMap((bucket) => [...bucket]);
    const depth = this.depth + 1;
    this.#buckets = Array.from({ length: fanOut ** depth }, () => new Map<string, bigint>());
    this.#sums = [...this.#sums, new BigUint64Array(fanOut ** depth)];
    const sums = this.#sums.at(-1)!;
    for (const [key, fingerprint] of records) {
      const index = bucketOf(hash64(key), depth);
      this.#buckets[index]!.set(key, fingerprint);
      sums[index] = BigInt.asUintN(64, sums[index]! + fingerprint);
    }
  }
}

/** The fingerprint of a record with this content. Never 0, which stands for no record. */
export function fingerprintOf(key: string, content: string): bigint {
  return hash64(content, hash64(key)) || 1n;
}

/** The node of a level that a key belongs to, by the hash of the key. */
function bucketOf(hash: bigint, level: number): number {
  return Number(hash >> BigInt(64 - 4 * level));
}

function rootOf(digests: readonly bigint[]): string {
  // The library copies a lonely leaf to the next level. With 16 leaves there is none.
  const leaves = digests.map((digest) => digest.toString(16).padStart(16, '0'));
  return new MerkleTree(leaves, (bytes: Uint8Array) => hash64(bytes).toString(16).padStart(16, '0')).getHexRoot();
}
