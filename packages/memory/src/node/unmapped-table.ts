import { closeSync, openSync, readSync } from 'node:fs';
import { bigDataFlag, branchFlag, headerBytes, kindMask, leafFlag, nodeHeaderBytes, treeBytes } from './page-check.js';

/** Branch pages that are kept: enough for 100 000 records with vectors. */
const keptPages = 2_039;
/** Where a meta page has its size of pages, its main tree and the number of its transaction. */
const meta = { pageBytes: headerBytes + 24, mainTree: headerBytes + 24 + treeBytes, transaction: headerBytes + 128 };

interface Tree {
  readonly depth: number;
  readonly root: number;
}

/**
 * Reads a table of an open lmdb file with `read`, beside lmdb. Every page that lmdb touches counts as memory of this process
 * from then on, with the 15 around it, so a node that answers recalls would soon seem to hold its whole store.
 *
 * A commit never writes to a page of the commit before it. So the tree that was the latest when a commit began can be read
 * until that commit has ended. Keys have one character for each byte.
 *
 * This only saves memory: it gives up on anything unusual, and the caller asks lmdb. `page-check.ts` describes the layout.
 */
export class UnmappedTable {
  readonly #path: string;
  readonly #name: string;
  #fd: number | undefined;
  #tree: Tree | undefined;
  #isWriting = false;
  #isClosed = false;
  #pageBytes = 0;
  /** The branch pages, each in the place that its number gives it, and the leaf that was read last. */
  #pages = Buffer.alloc(0);
  readonly #numbers = new Float64Array(keptPages + 1);
  /** Where the leaf of the last search ends: the key of the next one, or undefined for the last. */
  #nextLeafKey: string | undefined;

  constructor(path: string, name: string) {
    this.#path = path;
    this.#name = name;
  }

  /** Every write to the file must run in here, one at a time. */
  async during(write: () => Promise<unknown>): Promise<void> {
    this.#currentTree();
    this.#isWriting = true;
    try {
      await write();
    } finally {
      this.#isWriting = false;
      this.#tree = undefined;
    }
  }

  /** Undefined if the key is missing, or if it cannot tell. */
  get(key: string): Buffer | undefined {
    const tree = this.#currentTree();
    try {
      const node = tree && this.#find(tree, key);
      return node === undefined ? undefined : this.#valueOf(node);
    } catch {
      return undefined;
    }
  }

  /**
   * @yields the records with keys above `after` and below `end`, in order
   * @returns false if it has given up before the end
   */
  *range(after: string, end: string): Generator<{ readonly key: string; readonly value: Buffer }, boolean> {
    for (let from: string | undefined = `${after}\0`; from !== undefined && from < end; ) {
      let records;
      try {
        [records, from] = this.#someFrom(from, end);
      } catch {
        return false;
      }
      yield* records;
    }
    return true;
  }

  close(): void {
    this.#isClosed = true;
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = this.#tree = undefined;
    this.#pages = Buffer.alloc(0);
  }

  /** The records of one leaf, up to the first large one, and the key from which to go on. */
  #someFrom(from: string, end: string): [{ key: string; value: Buffer }[], string | undefined] {
    const tree = this.#currentTree();
    if (tree === undefined) throw new RangeError('the table is not known');
    if (tree.depth === 0) return [[], undefined];
    const leaf = this.#leafOf(tree, from, true);
    const records = [];
    for (let index = this.#firstFrom(leaf, 0, from); index < this.#countOf(leaf); index++) {
      const node = this.#nodeAt(leaf, index);
      const key = this.#keyOf(node);
      if (key >= end) return [records, undefined];
      if (key < from) throw new RangeError('keys are out of order');
      records.push({ key, value: this.#valueOf(node) });
      if (this.#pages.readUInt16LE(node + 4) === bigDataFlag) return [records, `${key}\0`];
    }
    return [records, this.#nextLeafKey];
  }

  #currentTree(): Tree | undefined {
    if (this.#tree !== undefined || this.#isWriting || this.#isClosed) return this.#tree;
    try {
      this.#fd ??= openSync(this.#path, 'r');
      const first = this.#read(0, meta.transaction + 8);
      this.#pageBytes = first.readUInt32LE(meta.pageBytes);
      const second = this.#read(this.#pageBytes, first.length);
      const isFirst = first.readBigUInt64LE(meta.transaction) >= second.readBigUInt64LE(meta.transaction);
      // The system provides memory for the pages that are in use.
      if (this.#pages.length === 0) this.#pages = Buffer.allocUnsafeSlow((keptPages + 1) * this.#pageBytes);
      this.#numbers.fill(0);
      const node = this.#find(treeAt(isFirst ? first : second, meta.mainTree), `${this.#name}\0`);
      if (node !== undefined) this.#tree = treeAt(this.#pages, this.#dataOf(node));
    } catch {
      this.#tree = undefined;
    }
    return this.#tree;
  }

  /** Where the node of the key is in `#pages`. */
  #find(tree: Tree, key: string): number | undefined {
    if (tree.depth === 0) return undefined;
    const leaf = this.#leafOf(tree, key, false);
    const index = this.#firstFrom(leaf, 0, key);
    const node = index < this.#countOf(leaf) ? this.#nodeAt(leaf, index) : undefined;
    return node !== undefined && this.#compare(node, key) === 0 ? node : undefined;
  }

  #leafOf({ root, depth }: Tree, key: string, notesNext: boolean): number {
    let number = root;
    this.#nextLeafKey = undefined;
    for (let level = 1; level < depth; level++) {
      const page = this.#page(number, number % keptPages, branchFlag);
      // The first node of a branch has no key.
      let next = this.#firstFrom(page, 1, key);
      const count = this.#countOf(page);
      if (next < count && this.#compare(this.#nodeAt(page, next), key) === 0) next++;
      if (notesNext && next < count) this.#nextLeafKey = this.#keyOf(this.#nodeAt(page, next));
      number = this.#pages.readUIntLE(this.#nodeAt(page, next - 1), 6);
    }
    if (this.#nextLeafKey !== undefined && this.#nextLeafKey <= key) throw new RangeError('keys are out of order');
    return this.#page(number, keptPages, leafFlag);
  }

  #page(number: number, place: number, kind: number): number {
    const pages = this.#pages;
    const at = place * this.#pageBytes;
    if (this.#numbers[place] === number) return at;
    this.#numbers[place] = 0;
    const read = readSync(this.#fd!, pages, at, this.#pageBytes, number * this.#pageBytes);
    if (read < this.#pageBytes || pages.readUIntLE(at, 6) !== number || (pages[at + 18]! & kindMask) !== kind)
      throw new RangeError('a page is not the one that belongs here');
    this.#numbers[place] = number;
    return at;
  }

  /** The index of the first node from `low` on whose key is not below this one. */
  #firstFrom(page: number, low: number, key: string): number {
    for (let high = this.#countOf(page); low < high; ) {
      const middle = (low + high) >> 1;
      if (this.#compare(this.#nodeAt(page, middle), key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #compare(node: number, key: string): number {
    const pages = this.#pages;
    const length = this.#short(node + 6);
    for (let i = 0; i < length && i < key.length; i++) {
      const difference = pages[node + nodeHeaderBytes + i]! - key.charCodeAt(i);
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }

  #valueOf(node: number): Buffer {
    const pages = this.#pages;
    const bytes = pages.readUInt32LE(node);
    const data = this.#dataOf(node);
    if (this.#short(node + 4) === bigDataFlag)
      return this.#read(pages.readUIntLE(data, 6) * this.#pageBytes + headerBytes, bytes);
    if (data + bytes > pages.length) throw new RangeError('a record runs over the end of its page');
    const value = Buffer.allocUnsafe(bytes);
    pages.copy(value, 0, data, data + bytes);
    return value;
  }

  #read(position: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length);
    if (readSync(this.#fd!, bytes, 0, length, position) < length) throw new RangeError('the file ends too early');
    return bytes;
  }

  #countOf(page: number): number {
    return this.#short(page + 20) >> 1;
  }

  #nodeAt(page: number, index: number): number {
    return page + headerBytes + this.#short(page + headerBytes + 2 * index);
  }

  #keyOf(node: number): string {
    return this.#pages.toString('latin1', node + nodeHeaderBytes, this.#dataOf(node));
  }

  #dataOf(node: number): number {
    return node + nodeHeaderBytes + this.#short(node + 6);
  }

  #short(at: number): number {
    return this.#pages[at]! | (this.#pages[at + 1]! << 8);
  }
}

function treeAt(bytes: Buffer, at: number): Tree {
  return { depth: bytes.readUInt16LE(at + 6), root: bytes.readUIntLE(at + 40, 6) };
}
