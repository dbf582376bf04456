import { closeSync, fstatSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { latestMeta, nodeHeaderBytes, Pages, type Tree } from './lmdb-pages.js';
import { damaged } from '../records/memory-fields.js';
import type { EntryVisitor } from './page-check.js';

/** A record of a table. The value is valid as long as the caller keeps it. */
export interface FileRecord {
  /** One character for each byte. */
  readonly key: string;
  readonly value: Buffer;
}

export type KeyRangeTest = (from: string, to: string) => boolean;

/** At least one page. */
const aheadBytesMax = 65_536;

/**
 * Reads all records of a table, in the order of their keys. The file must have passed `inspectDataFile`, and nobody may
 * write to it meanwhile. lmdb can do the same, but takes longer, and then the whole file counts as memory of this
 * process.
 *
 * @param isSkipped Whether no key from the first to the second is wanted. Some of them may be read all the same.
 * @param bytesMax How much is read of a value that has pages of its own.
 */
export function* readTable(
  directory: string,
  name: string,
  isSkipped?: KeyRangeTest,
  bytesMax?: number,
): Iterable<FileRecord> {
  const fd = openSync(join(directory, 'data.mdb'), 'r');
  try {
    const { main, pageBytes } = latestMeta(fd);
    const read = readingAhead(fd, pageBytes);
    for (const [pages, page] of leavesOf(tableIn(main, name, read), read, isSkipped))
      for (const node of nodesOf(pages, page))
        yield { key: pages.keyOf(node), value: pages.valueAt(node, fd, pageBytes, bytesMax) };
  } finally {
    closeSync(fd);
  }
}

/**
 * Visits the keys of some tables as of the commit that is the latest at the first step. Its pages must not be reused meanwhile.
 *
 * @param range Only the leaves in which keys between these two belong.
 * @yields after each leaf, whether its keys are in the order in which lmdb looks for them
 */
export function* walkKeys(
  directory: string,
  names: readonly string[],
  visitorOf: (table: string) => EntryVisitor | undefined,
  range?: readonly [from: string, to: string],
): Generator<boolean, void> {
  const fd = openSync(join(directory, 'data.mdb'), 'r');
  try {
    const { main, pageBytes } = latestMeta(fd);
    const read = readingAhead(fd, pageBytes);
    for (const name of names) {
      const visitor = visitorOf(name);
      for (const [pages, page, low = '', high] of leavesOf(tableIn(main, name, read), read, undefined, range)) {
        let [last, isInOrder]: [string | undefined, boolean] = [undefined, true];
        for (const node of nodesOf(pages, page)) {
          visitor?.visit(pages.view, node + nodeHeaderBytes, pages.dataOf(node), 0);
          const key = pages.keyOf(node);
          isInOrder &&= (last === undefined ? low <= key : last < key) && (high === undefined || key < high);
          last = key;
        }
        yield isInOrder;
      }
    }
  } finally {
    closeSync(fd);
  }
}

/** With the keys of the branches around it, where there are any. */
type Leaf = readonly [pages: Pages, page: number, low: string | undefined, high: string | undefined];

type ReadPage = (number: number) => readonly [pages: Pages, page: number];

function tableIn(main: Tree, name: string, read: ReadPage): Tree {
  for (const [pages, page] of leavesOf(main, read))
    for (const node of nodesOf(pages, page))
      if (pages.keyOf(node) === `${name}\0`) return pages.treeAt(pages.dataOf(node));
  throw damaged('the store', `has no table ${name}`);
}

/** @yields the pages of a tree with its entries, in the order of their keys */
function* leavesOf(
  tree: Tree,
  read: ReadPage,
  isSkipped?: KeyRangeTest,
  range?: readonly [from: string, to: string],
): Iterable<Leaf> {
  const pending: { number: number; depth: number; low?: string | undefined; high?: string | undefined }[] =
    tree.root === undefined ? [] : [{ number: tree.root, depth: 1 }];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const [pages, page] = read(next.number);
    if (next.depth === tree.depth) {
      yield [pages, page, next.low, next.high];
      continue;
    }
    // A child has the keys from its own up to that of the next.
    const nodes = nodesOf(pages, page);
    const keys = nodes.map((node) => pages.keyOf(node));
    for (let at = nodes.length - 1; at >= 0; at--) {
      if (at > 0 && at < keys.length - 1 && isSkipped?.(keys[at]!, keys[at + 1]!) === true) continue;
      const [low, high] = [at === 0 ? next.low : keys[at], keys[at + 1] ?? next.high];
      if (range && ((high !== undefined && high <= range[0]) || (low !== undefined && low >= range[1]))) continue;
      pending.push({ number: pages.childOf(nodes[at]!), depth: next.depth + 1, low, high });
    }
  }
}

function nodesOf(pages: Pages, page: number): number[] {
  const nodes: number[] = [];
  for (let index = 0; index < pages.countOf(page); index++) nodes.push(pages.nodeAt(page, index));
  return nodes;
}

/** The pages of a tree often follow each other in the file. While they do, twice as many are read each time. */
function readingAhead(fd: number, pageBytes: number): ReadPage {
  const pagesInFile = Math.floor(fstatSync(fd).size / pageBytes);
  let ahead: Pages | undefined;
  let [first, held] = [0, 0];
  return (number) => {
    if (ahead === undefined || number < first || number >= first + held) {
      const wanted = number === first + held ? Math.min(2 * held, aheadBytesMax / pageBytes, pagesInFile - number) : 1;
      [first, held] = [number, Math.max(1, wanted)];
      ahead = Pages.read(fd, number * pageBytes, held * pageBytes);
    }
    return [ahead, (number - first) * pageBytes];
  };
}
