/** The layout of an lmdb file: data format 2 (`MDB_page`, `MDB_node`, `MDB_db`, `MDB_meta` in lmdb's mdb.c), for 64-bit hosts. */
import { readSync } from 'node:fs';

export const headerBytes = 24;
export const nodeHeaderBytes = 8;
export const treeBytes = 48;
/** As much of a meta page as is read. */
export const metaBytes = headerBytes + 136;

export const pageKinds = { branch: 0x01, leaf: 0x02, overflow: 0x04, meta: 0x08 } as const;
export const nodeFlags = { bigData: 0x01, subTree: 0x02 } as const;

export interface Tree {
  readonly depth: number;
  /** Undefined for an empty tree. */
  readonly root: number | undefined;
}

export interface Meta {
  readonly isMeta: boolean;
  readonly version: number;
  readonly pageBytes: number;
  readonly transaction: bigint;
  readonly freePages: Tree;
  /** Its entries are the trees of the tables, under their names with a zero byte at the end. */
  readonly main: Tree;
}

/**
 * Pages in a buffer. A page and a node are named by their offsets in it. Nothing is checked, except that reading a number outside the
 * buffer throws a RangeError.
 */
export class Pages {
  readonly bytes: Buffer;
  /** The methods of `Buffer` check their arguments, which would take most of the time of a walk. */
  readonly view: DataView;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Throws a RangeError if the file ends before that. */
  static read(fd: number, position: number, length: number): Pages {
    return new Pages(readAt(fd, position, length));
  }

  /** Of the page at the start of the buffer. */
  meta(): Meta {
    const { view } = this;
    return {
      isMeta: (this.kindOf(0) & pageKinds.meta) !== 0 && view.getUint32(headerBytes, true) === 0xbeefc0de,
      version: view.getUint16(headerBytes + 4, true),
      pageBytes: view.getUint32(headerBytes + 24, true),
      transaction: view.getBigUint64(headerBytes + 128, true),
      freePages: this.treeAt(headerBytes + 24),
      main: this.treeAt(headerBytes + 24 + treeBytes),
    };
  }

  treeAt(at: number): Tree {
    const isEmpty = this.view.getBigInt64(at + 40, true) === -1n;
    return { depth: this.view.getUint16(at + 6, true), root: isEmpty ? undefined : this.pageNumberAt(at + 40) };
  }

  /** A page begins with its own number, and the data of a large entry with that of its first overflow page. */
  pageNumberAt(at: number): number {
    return this.view.getUint32(at, true) + this.view.getUint32(at + 4, true) * 2 ** 32;
  }

  /** lmdb uses the higher bits internally while it writes. */
  kindOf(page: number): number {
    return this.view.getUint16(page + 18, true) & 0x7f;
  }

  /** Where the free space of a branch or leaf begins and ends, counted from the end of its header. */
  freeFrom(page: number): number {
    return this.view.getUint16(page + 20, true);
  }

  freeTo(page: number): number {
    return this.view.getUint16(page + 22, true);
  }

  overflowPagesOf(page: number): number {
    return this.view.getUint32(page + 20, true);
  }

  countOf(page: number): number {
    return this.freeFrom(page) >> 1;
  }

  nodeAt(page: number, index: number): number {
    return page + headerBytes + this.view.getUint16(page + headerBytes + 2 * index, true);
  }

  /** One character for each byte. The first node of a branch has no key. */
  keyOf(node: number): string {
    return this.bytes.toString('latin1', node + nodeHeaderBytes, this.dataOf(node));
  }

  /** Where the key ends. */
  dataOf(node: number): number {
    return node + nodeHeaderBytes + this.view.getUint16(node + 6, true);
  }

  /** For a node of a branch. */
  childOf(node: number): number {
    return this.view.getUint32(node, true) + this.view.getUint16(node + 4, true) * 2 ** 32;
  }

  /** For a node of a leaf, as are the next two. */
  flagsOf(node: number): number {
    return this.view.getUint16(node + 4, true);
  }

  valueBytesOf(node: number): number {
    return this.view.getUint32(node, true);
  }

  /** A view of the buffer, unless the value has pages of its own, which are read from the file. */
  valueAt(node: number, fd: number, pageBytes: number, readBytesMax = Infinity): Buffer {
    const [data, length] = [this.dataOf(node), this.valueBytesOf(node)];
    if (this.flagsOf(node) === nodeFlags.bigData)
      return readAt(fd, this.pageNumberAt(data) * pageBytes + headerBytes, Math.min(length, readBytesMax));
    if (data + length > this.bytes.length) throw new RangeError('a record runs over the end of its page');
    return this.bytes.subarray(data, data + length);
  }
}

/** The meta page of the last commit. Throws a RangeError if the file is too short. */
export function latestMeta(fd: number): Meta {
  const first = Pages.read(fd, 0, metaBytes).meta();
  const second = Pages.read(fd, first.pageBytes, metaBytes).meta();
  return { ...(first.transaction >= second.transaction ? first : second), pageBytes: first.pageBytes };
}

function readAt(fd: number, position: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  if (readSync(fd, bytes, 0, length, position) < length) throw new RangeError('the file ends too early');
  return bytes;
}
