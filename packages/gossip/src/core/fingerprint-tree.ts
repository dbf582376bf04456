import { hash64 } from '@engram/kernel';
import { loadMerkleTree } from '#merkletreejs';

/** Children of an inner node. Each level uses four more bits of the hash of a key. */
export const fanOut = 16;
/** Records per bucket at which the tree gets another level. */
const bucketRecordsMax = 8;
/** At this depth a tree has a million buckets. */
const depthMax = 5;
/** The levels that the first 32 bits of a hash decide. */
const prefixLevels = 8;
/** The sums of the last level would cost more to keep than to compute. */
const summedLevelMax = depthMax - 1;
/** To link more rows anew would take a long turn, so the slots then go to their final number at once. */
const lastDoubledSlotBits = 17;
const slotBitsMax = 4 * depthMax;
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
  /**
   * The records are rows of these arrays, in a hash table by the first bits of the hashes of their keys. A million of them are
   * no work for the garbage collector, and the table grows without hashing. Row 0 is unused, and ends a list.
   */
  readonly #keys: (string | undefined)[] = [undefined];
  #fingerprints = new BigUint64Array(fanOut);
  /** The first 32 bits of the hash of each key. */
  #prefixes = new Uint32Array(fanOut);
  #next = new Uint32Array(fanOut);
  /** The first row of each slot. */
  #slots = new Uint32Array(fanOut);
  #slotBits = 4;
  /** The first of the list of rows whose records were removed. */
  #free = 0;
  /** By level, the sum of each node. */
  readonly #sums: BigUint64Array[] = [new BigUint64Array(1), new BigUint64Array(fanOut)];
  #depth = 1;
  #size = 0;
  #root: string | undefined;

  /** Number of records. */
  get size(): number {
    return this.#size;
  }

  /** The level of the buckets. */
  get depth(): number {
    return this.#depth;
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
    const prefix = prefixOf(hash64(key));
    for (let row = this.#slots[this.#slotOf(prefix)]!; row !== 0; row = this.#next[row]!)
      if (this.#prefixes[row] === prefix && this.#keys[row] === key) return this.#fingerprints[row];
    return undefined;
  }

  /** Sets the fingerprint of a record, or removes it. */
  set(key: string, fingerprint: bigint | undefined): void {
    this.#set(key, prefixOf(hash64(key)), fingerprint);
  }

  /** @internal Like `set` with `fingerprintOf`, but hashes the key once. */
  setContent(key: string, content: string | undefined): void {
    const hash = hash64(key);
    this.#set(key, prefixOf(hash), content === undefined ? undefined : hash64(content, hash) || 1n);
  }

  /** The digests of the children of a node. For a bucket, they are computed from its records. */
  children({ level, index }: TreeNode): readonly bigint[] {
    const sums = this.#sums[level + 1];
    if (sums) return [...sums.subarray(index * fanOut, (index + 1) * fanOut)];
    const digests = new Array<bigint>(fanOut).fill(0n);
    for (const row of this.#rowsUnder({ level, index })) {
      const child = this.#nodeOf(row, level + 1) % fanOut;
      digests[child] = (digests[child]! + this.#fingerprints[row]!) & digestMax;
    }
    return digests;
  }

  /** The records under a node. The tree may change between two of them. */
  *under({ level, index }: TreeNode): IterableIterator<readonly [key: string, fingerprint: bigint]> {
    if (level < this.depth) {
      for (let at = 0; at < fanOut; at++) yield* this.under({ level: level + 1, index: index * fanOut + at });
      return;
    }
    yield* this.#rowsUnder({ level, index }).map((row) => [this.#keys[row]!, this.#fingerprints[row]!] as const);
  }

  /** In the order in which they were added, unless records were removed. */
  #rowsUnder({ level, index }: TreeNode): readonly number[] {
    const slotsPerNode = this.#slots.length / fanOut ** level;
    const rows: number[] = [];
    for (let slot = Math.floor(index * slotsPerNode); slot < (index + 1) * slotsPerNode; slot++)
      for (let row = this.#slots[slot]!; row !== 0; row = this.#next[row]!)
        if (this.#nodeOf(row, level) === index) rows.push(row);
    return rows.sort((a, b) => a - b);
  }

  #nodeOf(row: number, level: number): number {
    return level <= prefixLevels ? nodeOf(this.#prefixes[row]!, level) : deepNodeOf(this.#keys[row]!, level);
  }

  #slotOf(prefix: number): number {
    return prefix >>> (32 - this.#slotBits);
  }

  #set(key: string, prefix: number, fingerprint: bigint | undefined): void {
    const slot = this.#slotOf(prefix);
    let previous = 0;
    let row = this.#slots[slot]!;
    while (row !== 0 && (this.#prefixes[row] !== prefix || this.#keys[row] !== key)) {
      previous = row;
      row = this.#next[row]!;
    }
    if (fingerprint !== undefined) {
      if (row !== 0 && this.#fingerprints[row] === fingerprint) return;
      this.#replace(row || this.#newRow(key, prefix), fingerprint);
      if (this.#depth < depthMax && this.#size > bucketRecordsMax << (4 * this.#depth)) this.#deepen();
    } else if (row !== 0) {
      this.#replace(row, 0n);
      if (previous === 0) this.#slots[slot] = this.#next[row]!;
      else this.#next[previous] = this.#next[row]!;
      this.#freeRow(row);
    }
  }

  #link(row: number): void {
    const slot = this.#slotOf(this.#prefixes[row]!);
    this.#next[row] = this.#slots[slot]!;
    this.#slots[slot] = row;
  }

  #replace(row: number, fingerprint: bigint): void {
    // Sums of the elements of typed arrays allocate no bigint.
    word[0] = fingerprint;
    word[0] = BigInt.asUintN(64, word[0]! - this.#fingerprints[row]!);
    this.#root = undefined;
    this.#fingerprints[row] = fingerprint;
    for (let level = 0; level < this.#sums.length; level++) {
      const sums = this.#sums[level]!;
      const index = nodeOf(this.#prefixes[row]!, level);
      sums[index] = BigInt.asUintN(64, sums[index]! + word[0]!);
    }
  }

  #newRow(key: string, prefix: number): number {
    const row = this.#free || this.#keys.length;
    if (row === this.#next.length) this.#grow();
    this.#free = this.#next[row]!;
    this.#keys[row] = key;
    this.#prefixes[row] = prefix;
    this.#link(row);
    this.#size += 1;
    return row;
  }

  #freeRow(row: number): void {
    this.#keys[row] = undefined;
    this.#next[row] = this.#free;
    this.#free = row;
    this.#size -= 1;
  }

  /** No row is free. */
  #grow(): void {
    const rows = 2 * this.#next.length;
    this.#fingerprints = filled(new BigUint64Array(rows), this.#fingerprints);
    this.#prefixes = filled(new Uint32Array(rows), this.#prefixes);
    this.#next = filled(new Uint32Array(rows), this.#next);
    if (this.#slotBits === slotBitsMax) return;
    this.#slotBits = this.#slotBits < lastDoubledSlotBits ? this.#slotBits + 1 : slotBitsMax;
    this.#slots = new Uint32Array(2 ** this.#slotBits);
    for (let row = 1; row < this.#keys.length; row++) this.#link(row);
  }

  #deepen(): void {
    this.#depth += 1;
    if (this.#depth > summedLevelMax) return;
    const sums = new BigUint64Array(fanOut ** this.#depth);
    this.#sums.push(sums);
    // The fingerprint of a free row is 0.
    for (let row = 1; row < this.#keys.length; row++) {
      const index = nodeOf(this.#prefixes[row]!, this.#depth);
      sums[index] = BigInt.asUintN(64, sums[index]! + this.#fingerprints[row]!);
    }
  }
}

/** The fingerprint of a record with this content. Never 0, which stands for no record. */
export function fingerprintOf(key: string, content: string): bigint {
  return hash64(content, hash64(key)) || 1n;
}

function filled<Items extends { set(items: Items): void }>(larger: Items, items: Items): Items {
  larger.set(items);
  return larger;
}

const word = /* @__PURE__ */ new BigUint64Array(1);
const halves = /* @__PURE__ */ (() => new Uint32Array(word.buffer))();

/** Unlike `Number`, this allocates nothing. Both halves get the prefix, so the byte order does not matter. */
function prefixOf(hash: bigint): number {
  word[0] = hash;
  word[0] = BigInt.asUintN(64, (word[0]! >> 32n) * 0x1_0000_0001n);
  return halves[0]!;
}

/** The node that a key belongs to, on a level up to `prefixLevels`. */
function nodeOf(prefix: number, level: number): number {
  return level === 0 ? 0 : prefix >>> (32 - 4 * level);
}

/** The same on any level. */
function deepNodeOf(key: string, level: number): number {
  return Number(hash64(key) >> BigInt(64 - 4 * level));
}

function rootOf(digests: readonly bigint[]): string {
  // The library copies a lonely leaf to the next level. With 16 leaves there is none.
  const leaves = digests.map((digest) => digest.toString(16).padStart(16, '0'));
  const MerkleTree = loadMerkleTree();
  return new MerkleTree(leaves, (bytes: Uint8Array) => hash64(bytes).toString(16).padStart(16, '0')).getHexRoot();
}
