import { closeSync, openSync, readSync } from 'node:fs';
import { latestMeta, nodeFlags, nodeHeaderBytes, pageKinds, Pages, type Tree } from './lmdb-pages.js';

/** Branch pages that are kept: enough for 100 000 records with vectors. */
const keptPages = 2_039;
/** More than lmdb allows. */
const keyBytesMax = 4_096;
const noPages = new Pages(Buffer.alloc(0));

/**
 * Reads a table of an open lmdb file with `read`, beside lmdb, whose own `get` is faster but trusts every page. If damage has made
 * two keys equal, that returns either record, and no checksum tells. A cursor would see both, but costs as much as this reader.
 * lmdb also ends the process if a damaged length leads out of the file, so it must not read a file that is not checked yet.
 *
 * A commit never writes to a page of the commit before it. So the tree that was the latest when a commit began can be read
 * until that commit has ended. Keys have one character for each byte.
 *
 * It gives up on anything else that is unusual, and the caller asks lmdb.
 */
export class UnmappedTable {
  readonly #path: string;
  readonly #name: string;
  readonly #onDisorder: ((key: string) => void) | undefined;
  #fd: number | undefined;
  #tree: Tree | undefined;
  #transaction = 0n;
  #isWriting = false;
  #isClosed = false;
  #pageBytes = 0;
  /** The leaf that was read last, and the branch pages, each in the place that its number gives it. */
  #pages = noPages;
  readonly #numbers = new Float64Array(keptPages + 1);
  /** The key of the last search, as bytes, which are compared four at a time. */
  readonly #sought = new Pages(Buffer.alloc(keyBytesMax));
  #soughtBytes = 0;
  /** Where the leaf of the last search ends: the key of the next one, or undefined for the last. */
  #nextLeafKey: string | undefined;
  /** Whether the key that was found last is followed by one that is not higher, so that its record may be another's. */
  #isKeyRepeated = false;

  /** @param onDisorder Hears of a read that has met keys out of order, with the key that it looked for. */
  constructor(path: string, name: string, onDisorder?: (key: string) => void) {
    this.#onDisorder = onDisorder;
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

  /** For a reader that is not told of writes. What it reads is right only until the second commit from now begins. */
  catchUp(): void {
    if (this.#fd !== undefined && latestMeta(this.#fd).transaction !== this.#transaction) this.#tree = undefined;
  }

  /** Undefined if the key is missing, or if it cannot tell. Empty if damage may have given the key to another record. */
  get(key: string): Buffer | undefined {
    const value = this.borrow(key);
    return value && this.#own(value);
  }

  /** Like `get`, but the next read may overwrite the result. */
  borrow(key: string): Buffer | undefined {
    const tree = this.#currentTree();
    try {
      const node = tree && this.#find(tree, key);
      if (node === undefined) return undefined;
      if (!this.#isKeyRepeated) return this.#valueOf(node);
      this.#onDisorder?.(key);
      return Buffer.alloc(0);
    } catch {
      return undefined;
    }
  }

  /**
   * @yields the records with keys above `after` and below `end`, in order
   * @returns false if it has given up before the end
   */
  *range(after: string, end: string): Generator<{ readonly key: string; readonly value: Buffer }, boolean> {
    for (let from: string | undefined = `${after}\0`; from !== undefined && from < end;) {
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
    this.#pages = noPages;
  }

  /** The records of one leaf, up to the first large one, and the key from which to go on. */
  #someFrom(from: string, end: string): [{ key: string; value: Buffer }[], string | undefined] {
    const tree = this.#currentTree();
    if (tree === undefined) throw new RangeError('the table is not known');
    if (tree.root === undefined) return [[], undefined];
    const leaf = this.#leafOf(tree, from, true);
    const first = this.#firstFrom(leaf, 0);
    if (this.#onDisorder && !this.#isInOrder(leaf)) this.#onDisorder(from);
    const records = [];
    for (let index = first; index < this.#pages.countOf(leaf); index++) {
      const node = this.#pages.nodeAt(leaf, index);
      const key = this.#pages.keyOf(node);
      if (key >= end) return [records, undefined];
      if (key < from) throw new RangeError('keys are out of order');
      records.push({ key, value: this.#own(this.#valueOf(node)) });
      if (this.#pages.flagsOf(node) === nodeFlags.bigData) return [records, `${key}\0`];
    }
    return [records, this.#nextLeafKey];
  }

  #isInOrder(leaf: number): boolean {
    let next = this.#nextLeafKey;
    for (let index = this.#pages.countOf(leaf) - 1; index >= 0; index--) {
      const key = this.#pages.keyOf(this.#pages.nodeAt(leaf, index));
      if (next !== undefined && key >= next) return false;
      next = key;
    }
    return true;
  }

  #currentTree(): Tree | undefined {
    if (this.#tree !== undefined || this.#isWriting || this.#isClosed) return this.#tree;
    try {
      this.#fd ??= openSync(this.#path, 'r');
      const { main, pageBytes, transaction } = latestMeta(this.#fd);
      this.#transaction = transaction;
      this.#pageBytes = pageBytes;
      this.#numbers.fill(0);
      const node = this.#find(main, `${this.#name}\0`);
      if (node !== undefined) this.#tree = this.#pages.treeAt(this.#pages.dataOf(node));
    } catch {
      this.#tree = undefined;
    }
    return this.#tree;
  }

  /** Where the node of the key is in `#pages`. */
  #find(tree: Tree, key: string): number | undefined {
    if (tree.root === undefined) return undefined;
    const leaf = this.#leafOf(tree, key, false);
    const index = this.#firstFrom(leaf, 0);
    const node = index < this.#pages.countOf(leaf) ? this.#pages.nodeAt(leaf, index) : undefined;
    if (node === undefined || this.#compare(node) !== 0) return undefined;
    const isLast = index + 1 === this.#pages.countOf(leaf);
    this.#isKeyRepeated = !isLast && this.#compare(this.#pages.nodeAt(leaf, index + 1)) <= 0;
    return node;
  }

  #leafOf({ root, depth }: Tree, key: string, notesNext: boolean): number {
    this.#soughtBytes = this.#sought.bytes.write(key, 'latin1');
    let number = root!;
    this.#nextLeafKey = undefined;
    for (let level = 1; level < depth; level++) {
      const page = this.#page(number, 1 + (number % keptPages), pageKinds.branch);
      // The first node of a branch has no key.
      let next = this.#firstFrom(page, 1);
      const count = this.#pages.countOf(page);
      if (next < count && this.#compare(this.#pages.nodeAt(page, next)) === 0) next++;
      if (notesNext && next < count) this.#nextLeafKey = this.#pages.keyOf(this.#pages.nodeAt(page, next));
      number = this.#pages.childOf(this.#pages.nodeAt(page, next - 1));
    }
    if (this.#nextLeafKey !== undefined && this.#nextLeafKey <= key) throw new RangeError('keys are out of order');
    return this.#page(number, 0, pageKinds.leaf);
  }

  #page(number: number, place: number, kind: number): number {
    const at = place * this.#pageBytes;
    if (at >= this.#pages.bytes.length) this.#grow(Math.min(keptPages, 8 * place) + 1);
    const pages = this.#pages;
    if (this.#numbers[place] === number) return at;
    this.#numbers[place] = 0;
    const read = readSync(this.#fd!, pages.bytes, at, this.#pageBytes, number * this.#pageBytes);
    if (read < this.#pageBytes || pages.pageNumberAt(at) !== number || pages.kindOf(at) !== kind)
      throw new RangeError('a page is not the one that belongs here');
    this.#numbers[place] = number;
    return at;
  }

  /** A small file has only low page numbers, so it never needs the whole cache. */
  #grow(places: number): void {
    this.#pages = new Pages(Buffer.allocUnsafeSlow(places * this.#pageBytes));
    this.#numbers.fill(0);
  }

  /** The index of the first node from `low` on whose key is not below the sought one. */
  #firstFrom(page: number, low: number): number {
    for (let high = this.#pages.countOf(page); low < high;) {
      const middle = (low + high) >> 1;
      if (this.#compare(this.#pages.nodeAt(page, middle)) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Below 0 if the key of the node precedes the sought one. */
  #compare(node: number): number {
    const { view } = this.#pages;
    const sought = this.#sought.view;
    const from = node + nodeHeaderBytes;
    const length = this.#pages.dataOf(node) - from;
    const shared = Math.min(length, this.#soughtBytes);
    let at = 0;
    while (at + 4 <= shared && view.getInt32(from + at, true) === sought.getInt32(at, true)) at += 4;
    for (; at < shared; at++) {
      const difference = view.getUint8(from + at) - sought.getUint8(at);
      if (difference !== 0) return difference;
    }
    return length - this.#soughtBytes;
  }

  #valueOf(node: number): Buffer {
    return this.#pages.valueAt(node, this.#fd!, this.#pageBytes);
  }

  #own(value: Buffer): Buffer {
    return value.buffer === this.#pages.bytes.buffer ? Buffer.from(value) : value;
  }
}
