import { closeSync, existsSync, fstatSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import {
  headerBytes,
  latestMeta,
  metaBytes,
  nodeFlags,
  nodeHeaderBytes,
  pageKinds,
  Pages,
  treeBytes,
  type Meta,
  type Tree,
} from './lmdb-pages.js';
import { rebuildHint } from './rebuild-hint.js';

/**
 * Checks the pages of an lmdb file before lmdb opens it. lmdb maps the file and follows page numbers and offsets
 * without checks, so a truncated or overwritten file kills the process with a signal that no code can catch. This
 * walk visits every page that a read can reach, and refuses the file if a page refers to a place outside it.
 *
 * Covered: both meta pages, the shape of the trees, every page header, node and overflow run. The checksums of the
 * records cover the contents. Not covered: a file that changes while it is open, and the lists of free pages, whose
 * layout is private to lmdb; damage there shows only when a later write uses it.
 */
export function inspectDataFile(directory: string, visitorOf?: (table: string) => EntryVisitor | undefined): void {
  const path = join(directory, 'data.mdb');
  if (!existsSync(path)) return;
  const fd = openSync(path, 'r');
  try {
    const size = fstatSync(fd).size;
    // An empty file is valid: a crash during the very first start leaves one, and lmdb initialises it.
    if (size > 0) new PageWalk(fd, size, path).walk(visitorOf);
  } finally {
    closeSync(fd);
  }
}

export interface EntryVisitor {
  /** Hears where the key of an entry is, and the first four bytes of its value as a signed number. */
  visit(view: DataView, keyFrom: number, keyTo: number, firstWord: number): void;
}

const dataVersion = 2;
/** lmdb's own limit on the height of a tree. */
const depthMax = 32;
/** Small enough to stay in the cache of the CPU. */
const windowBytes = 262_144;
/** Reading over more than this takes longer than another read. */
const gapBytesMax = 16_384;

class PageWalk {
  readonly #fd: number;
  readonly #path: string;
  readonly #pages: number;
  readonly #pageBytes: number;
  /** One bit per page. A page that is reached twice has two parents, or the tree has a cycle. */
  readonly #visited: Uint8Array;
  /** With room for the first word of a value that is shorter. */
  readonly #window = new Pages(Buffer.allocUnsafeSlow(windowBytes + 4));
  readonly #overflow = new Pages(Buffer.alloc(headerBytes + 4));
  /** The page that is being visited: its number, and where it ends in the window. */
  #number = 0;
  #end = 0;

  constructor(fd: number, size: number, path: string) {
    this.#fd = fd;
    this.#path = path;
    if (size < 512) throw this.#damaged('is shorter than its first page');
    const { pageBytes } = this.#checkMeta(0, 0);
    if (pageBytes < 512 || pageBytes > 65_536 || (pageBytes & (pageBytes - 1)) !== 0)
      throw this.#damaged(`states pages of ${pageBytes} bytes`);
    this.#pageBytes = pageBytes;
    this.#pages = Math.floor(size / pageBytes);
    if (this.#pages < 2) throw this.#damaged('ends inside a page', this.#pages);
    this.#checkMeta(1, pageBytes);
    this.#visited = new Uint8Array(Math.ceil(this.#pages / 8));
  }

  walk(visitorOf: Parameters<typeof inspectDataFile>[1]): void {
    const { freePages, main } = latestMeta(this.#fd);
    const tables: (readonly [string, Tree])[] = [];
    this.#walkTree(freePages);
    this.#walkTree(main, undefined, tables);
    for (const [name, tree] of tables) this.#walkTree(tree, visitorOf?.(name));
  }

  #checkMeta(number: number, position: number): Meta {
    const meta = Pages.read(this.#fd, position, metaBytes).meta();
    if (!meta.isMeta) throw this.#damaged('does not begin as an lmdb file', number);
    if (meta.version !== dataVersion)
      throw this.#damaged(`is in lmdb data format ${meta.version}; format ${dataVersion} was expected`, number);
    return meta;
  }

  /** @param tables Receives the trees that it names. Only the main tree may name any. */
  #walkTree({ root, depth }: Tree, visitor?: EntryVisitor, tables?: (readonly [string, Tree])[]): void {
    if (root === undefined) return;
    if (depth < 1 || depth > depthMax) throw this.#damaged(`states a tree of height ${depth}`, root);
    let level = [root];
    for (let above = depth - 1; above > 0; above--) {
      const below: number[] = [];
      this.#visitAll(level, (page) => this.#checkBranch(page, below));
      level = below;
    }
    this.#visitAll(level, (page) => this.#checkLeaf(page, visitor, tables));
  }

  /** Visits pages in the order of the file, in a few large reads. A page is in the window only during its visit. */
  #visitAll(given: readonly number[], visit: (page: number) => void): void {
    for (const number of given) this.#claim(number);
    const numbers = Uint32Array.from(given).sort();
    const [pageBytes, window] = [this.#pageBytes, this.#window];
    const isNear = (at: number, first: number): boolean =>
      (numbers[at]! + 1 - first) * pageBytes <= windowBytes &&
      (numbers[at]! - numbers[at - 1]! - 1) * pageBytes <= gapBytesMax;
    for (let from = 0, to = 1; from < numbers.length; from = to++) {
      const first = numbers[from]!;
      while (to < numbers.length && isNear(to, first)) to++;
      const bytes = (numbers[to - 1]! + 1 - first) * pageBytes;
      if (readSync(this.#fd, window.bytes, 0, bytes, first * pageBytes) < bytes)
        throw this.#damaged('ends inside a page', first);
      for (let at = from; at < to; at++) {
        this.#number = numbers[at]!;
        // As an integer, so that the loops over the nodes compute with integers.
        const page = ((this.#number - first) * pageBytes) | 0;
        this.#end = (page + pageBytes) | 0;
        visit(page);
      }
    }
  }

  #checkBranch(page: number, children: number[]): void {
    const count = this.#checkHeader(page, pageKinds.branch);
    if (count === 0) throw this.#damaged('has a branch page without branches');
    for (let index = 0; index < count; index++) {
      const node = this.#nodeAt(page, index);
      this.#expectRoom(this.#window.dataOf(node));
      children.push(this.#window.childOf(node));
    }
  }

  #checkLeaf(page: number, visitor: EntryVisitor | undefined, tables: (readonly [string, Tree])[] | undefined): void {
    const window = this.#window;
    const count = this.#checkHeader(page, pageKinds.leaf);
    for (let index = 0; index < count; index++) {
      const node = this.#nodeAt(page, index);
      const flags = window.flagsOf(node);
      const data = window.dataOf(node);
      if (flags === 0) {
        this.#expectRoom(data + window.valueBytesOf(node));
        visitor?.visit(window.view, node + nodeHeaderBytes, data, window.view.getInt32(data, true));
      } else if (flags === nodeFlags.bigData) {
        this.#expectRoom(data + 8);
        this.#checkOverflow(window.pageNumberAt(data), window.valueBytesOf(node));
        visitor?.visit(window.view, node + nodeHeaderBytes, data, this.#overflow.view.getInt32(headerBytes, true));
      } else if (flags === nodeFlags.subTree && tables !== undefined) {
        this.#expectRoom(data + treeBytes);
        tables.push([window.keyOf(node).slice(0, -1), window.treeAt(data)]);
      } else {
        throw this.#damaged(`has an entry with flags ${flags}`);
      }
    }
  }

  #checkOverflow(number: number, dataBytes: number): void {
    this.#claim(number);
    const head = this.#overflow;
    readSync(this.#fd, head.bytes, 0, head.bytes.length, number * this.#pageBytes);
    this.#expectPage(head, 0, number, pageKinds.overflow);
    const pages = Math.floor((headerBytes - 1 + dataBytes) / this.#pageBytes) + 1;
    if (head.overflowPagesOf(0) < pages) throw this.#damaged('has a large entry that is longer than its pages', number);
    for (let i = 1; i < pages; i++) this.#claim(number + i);
  }

  /** Returns the number of nodes of a branch or leaf. */
  #checkHeader(page: number, kind: number): number {
    const window = this.#window;
    this.#expectPage(window, page, this.#number, kind);
    const lower = window.freeFrom(page);
    const upper = window.freeTo(page);
    if (lower % 2 !== 0 || lower > upper || upper > this.#pageBytes - headerBytes)
      throw this.#damaged(`has a page whose free space runs from ${lower} to ${upper}`);
    return window.countOf(page);
  }

  #nodeAt(page: number, index: number): number {
    const node = this.#window.nodeAt(page, index);
    if (node < page + headerBytes + this.#window.freeTo(page))
      throw this.#damaged('has an entry inside the free space of its page');
    this.#expectRoom(node + nodeHeaderBytes);
    return node;
  }

  #expectPage(pages: Pages, page: number, number: number, kind: number): void {
    if (pages.pageNumberAt(page) !== number)
      throw this.#damaged(`has page ${pages.pageNumberAt(page)} where page ${number} belongs`, number);
    if (pages.kindOf(page) !== kind)
      throw this.#damaged(`has a page of kind ${pages.kindOf(page)} where kind ${kind} belongs`, number);
  }

  #expectRoom(end: number): void {
    if (end > this.#end) throw this.#damaged('has an entry that runs over the end of its page');
  }

  #claim(number: number): void {
    if (number < 2 || number >= this.#pages)
      throw this.#damaged(`refers to page ${number}, but ends after page ${this.#pages - 1}`, number);
    const bit = 1 << (number & 7);
    if ((this.#visited[number >> 3]! & bit) !== 0) throw this.#damaged(`refers to page ${number} twice`, number);
    this.#visited[number >> 3]! |= bit;
  }

  #damaged(complaint: string, page = this.#number): EngramError {
    return new EngramError('store_damaged', `${this.#path} ${complaint} (at page ${page})`, {
      hint: rebuildHint,
      details: { file: this.#path, page },
    });
  }
}
