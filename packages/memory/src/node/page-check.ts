import { closeSync, existsSync, fstatSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { rebuildHint } from './memory-fields.js';

/**
 * Checks the pages of an lmdb file before lmdb opens it. lmdb maps the file and follows page numbers and offsets
 * without checks, so a truncated or overwritten file kills the process with a signal that no code can catch. This
 * walk visits every page that a read can reach, and refuses the file if a page refers to a place outside it.
 *
 * Covered: both meta pages, the shape of the trees, every page header, node and overflow run. The checksums of the
 * records cover the contents. Not covered: a file that changes while it is open, and the lists of free pages, whose
 * layout is private to lmdb; damage there shows only when a later write uses it.
 *
 * The layout is that of data format 2 (`MDB_page`, `MDB_node`, `MDB_db`, `MDB_meta` in lmdb's mdb.c), for 64-bit
 * hosts.
 */
export function inspectDataFile(directory: string, visit?: EntryVisitor): void {
  const path = join(directory, 'data.mdb');
  if (!existsSync(path)) return;
  const fd = openSync(path, 'r');
  try {
    const size = fstatSync(fd).size;
    // An empty file is valid: a crash during the very first start leaves one, and lmdb initialises it.
    if (size > 0) new PageWalk(fd, size, path).walk(visit);
  } finally {
    closeSync(fd);
  }
}

/** Hears of an entry: where in the page its key is, and the first four bytes of its value. */
export type EntryVisitor = (table: string, page: Buffer, keyFrom: number, keyTo: number, firstWord: number) => void;

/** A record of a table. The value is valid as long as the caller keeps it. */
export interface FileRecord {
  /** One character for each byte. */
  readonly key: string;
  readonly value: Buffer;
}

export type KeyRangeTest = (from: string, to: string) => boolean;

/**
 * Reads all records of a table, in the order of their keys. The file must have passed `inspectDataFile`, and nobody may
 * write to it meanwhile. lmdb can do the same, but takes longer, and then the whole file counts as memory of this
 * process.
 *
 * @param isSkipped Whether no key from the first to the second is wanted. Some of them may be read all the same.
 */
export function* readTable(
  directory: string,
  name: string,
  isSkipped: KeyRangeTest = () => false,
): Iterable<FileRecord> {
  const path = join(directory, 'data.mdb');
  const fd = openSync(path, 'r');
  try {
    yield* new PageWalk(fd, fstatSync(fd).size, path).records(name, isSkipped);
  } finally {
    closeSync(fd);
  }
}

const magic = 0xbeefc0de;
const dataVersion = 2;
export const headerBytes = 24;
export const nodeHeaderBytes = 8;
export const treeBytes = 48;
const metaFlag = 0x08;
export const branchFlag = 0x01;
export const leafFlag = 0x02;
const overflowFlag = 0x04;
/** The bits that state the kind of a page. lmdb uses the higher bits internally while it writes. */
export const kindMask = 0x7f;
export const bigDataFlag = 0x01;
const subTreeFlag = 0x02;
const noPage = 0xffff_ffff_ffff_ffffn;
/** lmdb's own limit on the height of a tree. */
const depthMax = 32;
/** At least one page. */
const aheadBytesMax = 65_536;
const windowBytes = 262_144;

interface Tree {
  readonly depth: number;
  readonly root: bigint;
  /** Only the main tree contains other trees. */
  readonly holdsTrees: boolean;
  /** Only a table has one. */
  readonly name?: string;
}

class PageWalk {
  readonly #fd: number;
  readonly #path: string;
  readonly #pages: number;
  readonly #pageBytes: number;
  /** One bit per page. A page that is reached twice has two parents, or the tree has a cycle. */
  readonly #visited: Uint8Array;
  /** The pages that were read last, and the number of the first. */
  #ahead = Buffer.alloc(0);
  #firstAhead = 0;
  #visitEntry: EntryVisitor | undefined;
  #window: Buffer | undefined;
  readonly #overflowHeader = Buffer.alloc(headerBytes + 4);

  constructor(fd: number, size: number, path: string) {
    this.#fd = fd;
    this.#path = path;
    const head = Buffer.alloc(512);
    if (readSync(fd, head, 0, head.length, 0) < head.length) throw this.#damaged('is shorter than its first page', 0);
    this.#checkMeta(head, 0);
    this.#pageBytes = head.readUInt32LE(headerBytes + 24);
    if (this.#pageBytes < 512 || this.#pageBytes > 65_536 || (this.#pageBytes & (this.#pageBytes - 1)) !== 0) {
      throw this.#damaged(`states pages of ${this.#pageBytes} bytes`, 0);
    }
    this.#pages = Math.floor(size / this.#pageBytes);
    this.#visited = new Uint8Array(Math.ceil(this.#pages / 8));
  }

  walk(visit: EntryVisitor | undefined): void {
    this.#visitEntry = visit;
    const latest = this.#latestMeta();
    this.#walkTree(treeAt(latest, headerBytes + 24, false));
    this.#walkTree(treeAt(latest, headerBytes + 24 + treeBytes, true));
  }

  /** @yields the records of a table in the order of their keys */
  *records(name: string, isSkipped: KeyRangeTest): Iterable<FileRecord> {
    for (const [number, page] of this.#leavesOf(this.#tableAt(name), isSkipped)) {
      for (const node of this.#nodes(page, number)) yield { key: keyOf(page, node), value: this.#valueOf(page, node) };
    }
  }

  #tableAt(name: string): Tree {
    for (const [number, page] of this.#leavesOf(treeAt(this.#latestMeta(), headerBytes + 24 + treeBytes, true))) {
      for (const node of this.#nodes(page, number)) {
        if (keyOf(page, node) === `${name}\0`)
          return treeAt(page, node + nodeHeaderBytes + page.readUInt16LE(node + 6), false);
      }
    }
    throw this.#damaged(`has no table ${name}`, 0);
  }

  /** The pages of a tree with its entries, in the order of their keys. */
  *#leavesOf(tree: Tree, isSkipped?: KeyRangeTest): Iterable<readonly [number: number, page: Buffer]> {
    const pending = tree.root === noPage ? [] : [{ number: Number(tree.root), depth: 1 }];
    for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
      const { number, depth } = next;
      const page = this.#read(number);
      if (depth === tree.depth) {
        yield [number, page];
        continue;
      }
      // A child has the keys from its own up to that of the next. The first child has no key.
      const keys = this.#nodes(page, number).map((node) => keyOf(page, node));
      const children = this.#children(page, number).filter(
        (_, at) => at === 0 || at === keys.length - 1 || isSkipped?.(keys[at]!, keys[at + 1]!) !== true,
      );
      for (const child of children.reverse()) pending.push({ number: child, depth: depth + 1 });
    }
  }

  #valueOf(page: Buffer, node: number): Buffer {
    const bytes = page.readUInt32LE(node);
    const data = node + nodeHeaderBytes + page.readUInt16LE(node + 6);
    if (page.readUInt16LE(node + 4) !== bigDataFlag) return page.subarray(data, data + bytes);
    const value = Buffer.allocUnsafe(bytes);
    const from = Number(page.readBigUInt64LE(data)) * this.#pageBytes + headerBytes;
    if (readSync(this.#fd, value, 0, bytes, from) < bytes) throw this.#damaged('ends inside a large entry', 0);
    return value;
  }

  #latestMeta(): Buffer {
    const metas = [0, 1].map((number) => {
      const page = this.#read(number);
      this.#checkMeta(page, number);
      return page;
    });
    const transaction = (page: Buffer) => page.readBigUInt64LE(headerBytes + 128);
    const [first, second] = metas as [Buffer, Buffer];
    return transaction(first) >= transaction(second) ? first : second;
  }

  #checkMeta(page: Buffer, number: number): void {
    if ((page.readUInt16LE(18) & metaFlag) === 0 || page.readUInt32LE(headerBytes) !== magic) {
      throw this.#damaged('does not begin as an lmdb file', number);
    }
    const version = page.readUInt32LE(headerBytes + 4) & 0xffff;
    if (version !== dataVersion)
      throw this.#damaged(`is in lmdb data format ${version}; format ${dataVersion} was expected`, number);
  }

  #walkTree(tree: Tree): void {
    if (tree.root === noPage) return;
    if (tree.depth < 1 || tree.depth > depthMax)
      throw this.#damaged(`states a tree of height ${tree.depth}`, tree.root);
    let level = [Number(tree.root)];
    for (let depth = 1; depth < tree.depth; depth++) {
      const below: number[] = [];
      this.#visitAll(level, (page, number) => below.push(...this.#children(page, number)));
      level = below;
    }
    const trees: Tree[] = [];
    this.#visitAll(level, (page, number) => this.#checkLeaf(page, number, tree, trees));
    for (const inner of trees) this.#walkTree(inner);
  }

  /** Visits pages in the order of the file, in a few large reads. A page is valid only during its visit. */
  #visitAll(given: readonly number[], visit: (page: Buffer, number: number) => void): void {
    for (const number of given) this.#claim(number);
    const numbers = Float64Array.from(given).sort();
    const pageBytes = this.#pageBytes;
    const window = (this.#window ??= Buffer.allocUnsafeSlow(windowBytes));
    for (let from = 0, to = 0; from < numbers.length; from = to) {
      const first = numbers[from]!;
      while (to < numbers.length && (numbers[to]! + 1 - first) * pageBytes <= windowBytes) to++;
      const bytes = (numbers[to - 1]! + 1 - first) * pageBytes;
      if (readSync(this.#fd, window, 0, bytes, first * pageBytes) < bytes)
        throw this.#damaged('ends inside a page', first);
      for (const number of numbers.subarray(from, to)) {
        const page = window.subarray((number - first) * pageBytes, (number + 1 - first) * pageBytes);
        visit(this.#expectNumber(page, number), number);
      }
    }
  }

  #children(page: Buffer, number: number): number[] {
    this.#expectFlags(page, number, branchFlag);
    const children: number[] = [];
    for (const node of this.#nodes(page, number)) {
      this.#expectRoom(node + nodeHeaderBytes + uint16(page, node + 6), number);
      children.push(uint32(page, node) + uint16(page, node + 4) * 2 ** 32);
    }
    if (children.length === 0) throw this.#damaged('has a branch page without branches', number);
    return children;
  }

  /** @param trees Receives the trees that the page names. */
  #checkLeaf(page: Buffer, number: number, { holdsTrees, name }: Tree, trees: Tree[]): void {
    this.#expectFlags(page, number, leafFlag);
    for (const node of this.#nodes(page, number)) {
      const dataBytes = uint32(page, node);
      const flags = uint16(page, node + 4);
      const data = node + nodeHeaderBytes + uint16(page, node + 6);
      if (flags === bigDataFlag) {
        this.#expectRoom(data + 8, number);
        this.#checkOverflow(uint64(page, data), dataBytes);
      } else if (flags === subTreeFlag && holdsTrees) {
        this.#expectRoom(data + treeBytes, number);
        trees.push({ ...treeAt(page, data, false), name: keyOf(page, node).slice(0, -1) });
      } else if (flags === 0) {
        this.#expectRoom(data + dataBytes, number);
      } else {
        throw this.#damaged(`has an entry with flags ${flags}`, number);
      }
      if (name === undefined || this.#visitEntry === undefined) continue;
      const firstWord = flags === bigDataFlag ? uint32(this.#overflowHeader, headerBytes) : uint32(page, data);
      this.#visitEntry(name, page, node + nodeHeaderBytes, data, firstWord);
    }
  }

  #checkOverflow(number: number, dataBytes: number): void {
    this.#claim(number);
    const page = this.#overflowHeader;
    readSync(this.#fd, page, 0, page.length, number * this.#pageBytes);
    this.#expectNumber(page, number);
    this.#expectFlags(page, number, overflowFlag);
    const pages = Math.floor((headerBytes - 1 + dataBytes) / this.#pageBytes) + 1;
    if (page.readUInt32LE(20) < pages) throw this.#damaged('has a large entry that is longer than its pages', number);
    for (let i = 1; i < pages; i++) this.#claim(number + i);
  }

  /** Offsets of the nodes of a branch or leaf page. */
  #nodes(page: Buffer, number: number): number[] {
    const nodes: number[] = [];
    const lower = page.readUInt16LE(20);
    const upper = page.readUInt16LE(22);
    if (lower % 2 !== 0 || lower > upper || upper > this.#pageBytes - headerBytes) {
      throw this.#damaged(`has a page whose free space runs from ${lower} to ${upper}`, number);
    }
    for (let i = 0; i < lower; i += 2) {
      const node = headerBytes + uint16(page, headerBytes + i);
      if (node < headerBytes + upper) throw this.#damaged('has an entry inside the free space of its page', number);
      this.#expectRoom(node + nodeHeaderBytes, number);
      nodes.push(node);
    }
    return nodes;
  }

  #expectNumber(page: Buffer, number: number): Buffer {
    if (uint64(page, 0) !== number)
      throw this.#damaged(`has page ${uint64(page, 0)} where page ${number} belongs`, number);
    return page;
  }

  #claim(number: number): void {
    if (number < 2 || number >= this.#pages)
      throw this.#damaged(`refers to page ${number}, but ends after page ${this.#pages - 1}`, number);
    const bit = 1 << (number & 7);
    if ((this.#visited[number >> 3]! & bit) !== 0) throw this.#damaged(`refers to page ${number} twice`, number);
    this.#visited[number >> 3]! |= bit;
  }

  /** The pages of a tree often follow each other in the file. While they do, twice as many are read each time. */
  #read(number: number): Buffer {
    const pageBytes = this.#pageBytes;
    const held = this.#ahead.length / pageBytes;
    if (number < this.#firstAhead || number >= this.#firstAhead + held) {
      const follows = number === this.#firstAhead + held;
      const wanted = follows ? Math.min(2 * held, aheadBytesMax / pageBytes, this.#pages - number) : 1;
      const pages = Buffer.allocUnsafe(Math.max(1, wanted) * pageBytes);
      const read = readSync(this.#fd, pages, 0, pages.length, number * pageBytes);
      if (read < pages.length) throw this.#damaged('ends inside a page', number);
      this.#ahead = pages;
      this.#firstAhead = number;
    }
    const from = (number - this.#firstAhead) * pageBytes;
    return this.#ahead.subarray(from, from + pageBytes);
  }

  #expectFlags(page: Buffer, number: number, flags: number): void {
    const found = page.readUInt16LE(18) & kindMask;
    if (found !== flags) throw this.#damaged(`has a page of kind ${found} where kind ${flags} belongs`, number);
  }

  #expectRoom(end: number, number: number): void {
    if (end > this.#pageBytes) throw this.#damaged('has an entry that runs over the end of its page', number);
  }

  #damaged(complaint: string, page: number | bigint): EngramError {
    return new EngramError('store_damaged', `${this.#path} ${complaint} (at page ${page})`, {
      hint: rebuildHint,
      details: { file: this.#path, page: Number(page) },
    });
  }
}

/** The methods of `Buffer` check their arguments, which takes most of the time of a walk. */
const uint16 = (page: Buffer, at: number): number => page[at]! | (page[at + 1]! << 8);
const uint32 = (page: Buffer, at: number): number => uint16(page, at) + uint16(page, at + 2) * 2 ** 16;
const uint64 = (page: Buffer, at: number): number => uint32(page, at) + uint32(page, at + 4) * 2 ** 32;

function keyOf(page: Buffer, node: number): string {
  const from = node + nodeHeaderBytes;
  return page.toString('latin1', from, from + page.readUInt16LE(node + 6));
}

function treeAt(page: Buffer, offset: number, holdsTrees: boolean): Tree {
  return { depth: page.readUInt16LE(offset + 6), root: page.readBigUInt64LE(offset + 40), holdsTrees };
}
