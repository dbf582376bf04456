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
export function inspectDataFile(directory: string): void {
  const path = join(directory, 'data.mdb');
  if (!existsSync(path)) return;
  const fd = openSync(path, 'r');
  try {
    const size = fstatSync(fd).size;
    // An empty file is valid: a crash during the very first start leaves one, and lmdb initialises it.
    if (size > 0) new PageWalk(fd, size, path).walk();
  } finally {
    closeSync(fd);
  }
}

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

interface Tree {
  readonly depth: number;
  readonly root: bigint;
  /** Only the main tree contains other trees. */
  readonly holdsTrees: boolean;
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

  walk(): void {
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
  *#leavesOf(tree: Tree, isSkipped?: KeyRangeTest): Iterable<readonly [number: bigint, page: Buffer]> {
    const pending = tree.root === noPage ? [] : [{ number: tree.root, depth: 1 }];
    for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
      const { number, depth } = next;
      const page = this.#read(Number(number));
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
    const pending: { number: bigint; depth: number }[] = [{ number: tree.root, depth: 1 }];
    for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
      const page = this.#visit(next.number);
      if (next.depth === tree.depth) this.#checkLeaf(page, next.number, tree);
      else
        for (const child of this.#children(page, next.number).reverse())
          pending.push({ number: child, depth: next.depth + 1 });
    }
  }

  #children(page: Buffer, number: bigint): bigint[] {
    this.#expectFlags(page, number, branchFlag);
    const children: bigint[] = [];
    for (const node of this.#nodes(page, number)) {
      this.#expectRoom(node + nodeHeaderBytes + page.readUInt16LE(node + 6), number);
      children.push(BigInt(page.readUInt32LE(node)) | (BigInt(page.readUInt16LE(node + 4)) << 32n));
    }
    if (children.length === 0) throw this.#damaged('has a branch page without branches', number);
    return children;
  }

  #checkLeaf(page: Buffer, number: bigint, tree: Tree): void {
    this.#expectFlags(page, number, leafFlag);
    for (const node of this.#nodes(page, number)) {
      const dataBytes = page.readUInt32LE(node);
      const flags = page.readUInt16LE(node + 4);
      const data = node + nodeHeaderBytes + page.readUInt16LE(node + 6);
      if (flags === bigDataFlag) {
        this.#expectRoom(data + 8, number);
        this.#checkOverflow(page.readBigUInt64LE(data), dataBytes);
      } else if (flags === subTreeFlag && tree.holdsTrees) {
        this.#expectRoom(data + treeBytes, number);
        this.#walkTree(treeAt(page, data, false));
      } else if (flags === 0) {
        this.#expectRoom(data + dataBytes, number);
      } else {
        throw this.#damaged(`has an entry with flags ${flags}`, number);
      }
    }
  }

  #checkOverflow(number: bigint, dataBytes: number): void {
    const page = this.#visit(number);
    this.#expectFlags(page, number, overflowFlag);
    const pages = Math.floor((headerBytes - 1 + dataBytes) / this.#pageBytes) + 1;
    if (page.readUInt32LE(20) < pages) throw this.#damaged('has a large entry that is longer than its pages', number);
    for (let i = 1n; i < BigInt(pages); i++) this.#claim(number + i);
  }

  /** Offsets of the nodes of a branch or leaf page. */
  #nodes(page: Buffer, number: bigint): number[] {
    const nodes: number[] = [];
    const lower = page.readUInt16LE(20);
    const upper = page.readUInt16LE(22);
    if (lower % 2 !== 0 || lower > upper || upper > this.#pageBytes - headerBytes) {
      throw this.#damaged(`has a page whose free space runs from ${lower} to ${upper}`, number);
    }
    for (let i = 0; i < lower; i += 2) {
      const node = headerBytes + page.readUInt16LE(headerBytes + i);
      if (node < headerBytes + upper) throw this.#damaged('has an entry inside the free space of its page', number);
      this.#expectRoom(node + nodeHeaderBytes, number);
      nodes.push(node);
    }
    return nodes;
  }

  #visit(number: bigint): Buffer {
    this.#claim(number);
    const page = this.#read(Number(number));
    if (page.readBigUInt64LE(0) !== number)
      throw this.#damaged(`has page ${page.readBigUInt64LE(0)} where page ${number} belongs`, number);
    return page;
  }

  #claim(number: bigint): void {
    if (number < 2n || number >= BigInt(this.#pages))
      throw this.#damaged(`refers to page ${number}, but ends after page ${this.#pages - 1}`, number);
    const index = Number(number);
    const bit = 1 << (index & 7);
    if ((this.#visited[index >> 3]! & bit) !== 0) throw this.#damaged(`refers to page ${number} twice`, number);
    this.#visited[index >> 3]! |= bit;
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

  #expectFlags(page: Buffer, number: bigint, flags: number): void {
    const found = page.readUInt16LE(18) & kindMask;
    if (found !== flags) throw this.#damaged(`has a page of kind ${found} where kind ${flags} belongs`, number);
  }

  #expectRoom(end: number, number: bigint): void {
    if (end > this.#pageBytes) throw this.#damaged('has an entry that runs over the end of its page', number);
  }

  #damaged(complaint: string, page: number | bigint): EngramError {
    return new EngramError('store_damaged', `${this.#path} ${complaint} (at page ${page})`, {
      hint: rebuildHint,
      details: { file: this.#path, page: Number(page) },
    });
  }
}

function keyOf(page: Buffer, node: number): string {
  const from = node + nodeHeaderBytes;
  return page.toString('latin1', from, from + page.readUInt16LE(node + 6));
}

function treeAt(page: Buffer, offset: number, holdsTrees: boolean): Tree {
  return { depth: page.readUInt16LE(offset + 6), root: page.readBigUInt64LE(offset + 40), holdsTrees };
}
