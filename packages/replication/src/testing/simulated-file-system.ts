import { dirname, join } from 'node:path';
import type { Random } from '@engram/kernel';
import type { LogFile, LogFileSystem } from '../node/file-system.js';
import { systemError } from './system-error.js';

const SECTOR_BYTES = 512;

type Change =
  | { readonly kind: 'write'; readonly offset: number; readonly bytes: Uint8Array }
  | { readonly kind: 'truncate'; readonly bytes: number };

interface Inode {
  readonly synced: FileBytes;
  /** What a reader sees: the synced bytes plus all later writes. */
  readonly cached: FileBytes;
  pending: Change[];
}

/** A guarantee that the file system breaks on purpose, to show that a test detects it. */
export type BrokenPromise = 'data sync does nothing' | 'directory sync does nothing';

interface NameChange {
  readonly directory: string;
  readonly apply: (names: Map<string, Inode>) => void;
}

/**
 * An in-memory file system that loses unsynced changes in a power cut. Any subset of the unsynced sectors of a file
 * may survive. Of the unsynced name changes in a directory, any number survive, but always the first ones. The
 * operation with the number `powerCutAt` never returns, and all earlier operations are complete.
 */
export class SimulatedFileSystem implements LogFileSystem {
  /** If true, no file can be created and no file can grow. */
  isFull = false;
  /** If true, opening a file or a directory fails with EMFILE. Files that are open go on working. @internal */
  isOutOfDescriptors = false;
  /** If true, every change and every sync fails with EIO. */
  fails = false;
  /** If true, a full disk also refuses to overwrite existing data, like btrfs and ZFS. */
  copiesOnWrite = false;
  /** The size of the disk. Writes that would exceed it fail with ENOSPC. @internal */
  sizeBytes = Infinity;
  /** What the disk holds beside these files. @internal */
  otherBytes: () => number = () => 0;
  #names = new Map<string, Inode>();
  #durableNames = new Map<string, Inode>();
  #nameChanges: NameChange[] = [];
  readonly #powerCutAt: number;
  readonly #onPowerCut: () => void;
  readonly #broken: BrokenPromise | undefined;
  #operations = 0;

  constructor(powerCutAt = Infinity, onPowerCut: () => void = () => undefined, broken?: BrokenPromise) {
    this.#broken = broken;
    this.#powerCutAt = powerCutAt;
    this.#onPowerCut = onPowerCut;
  }

  /** Returns the file system after the power is restored. */
  afterPowerCut(random: Random, powerCutAt = Infinity, onPowerCut?: () => void): SimulatedFileSystem {
    const names = new Map(this.#durableNames);
    for (const directory of new Set(this.#nameChanges.map((change) => change.directory))) {
      const changes = this.#nameChanges.filter((change) => change.directory === directory);
      for (const { apply } of changes.slice(0, random.below(changes.length + 1))) apply(names);
    }
    for (const [name, inode] of names) {
      names.set(name, inodeOf(survivingBytes(inode, random)));
    }
    const after = new SimulatedFileSystem(powerCutAt, onPowerCut, this.#broken);
    after.#names = names;
    after.#durableNames = new Map(names);
    const { isFull, fails, copiesOnWrite, sizeBytes, otherBytes } = this;
    return Object.assign(after, { isFull, fails, copiesOnWrite, sizeBytes, otherBytes });
  }

  /** @internal */
  get freeBytes(): number {
    if (this.isFull) return 0;
    if (this.sizeBytes === Infinity) return Infinity;
    let usedBytes = this.otherBytes();
    for (const { cached } of this.#names.values()) usedBytes += cached.length;
    return Math.max(0, this.sizeBytes - usedBytes);
  }

  /** Undefined for a disk without a size. */
  async diskSpace(): Promise<{ readonly freeBytes: number; readonly sizeBytes: number } | undefined> {
    return this.sizeBytes === Infinity ? undefined : { freeBytes: this.freeBytes, sizeBytes: this.sizeBytes };
  }

  /** Every file with its bytes, also those whose removal a power cut could undo. @internal */
  *contents(): Iterable<readonly [path: string, bytes: Uint8Array]> {
    for (const [path, inode] of this.#names) yield [path, inode.cached.view()];
    for (const [path, inode] of this.#durableNames)
      if (this.#names.get(path) !== inode) yield [path, inode.cached.view()];
  }

  /** Replaces or deletes a file durably, as a failing disk or a careless operator does. @internal */
  overwrite(path: string, bytes: Uint8Array | undefined): void {
    const file = new FileBytes();
    if (bytes) file.write(0, bytes);
    const inode = inodeOf(file);
    const apply: NameChange['apply'] = (names) => (bytes ? names.set(path, inode) : names.delete(path));
    apply(this.#durableNames);
    this.#change(path, apply);
  }

  async makeDirectory(): Promise<void> {
    await this.#step();
  }

  async list(directory: string): Promise<readonly string[]> {
    this.#needDescriptor();
    return [...this.#names.keys()]
      .filter((path) => dirname(path) === directory)
      .map((path) => path.slice(directory.length + 1));
  }

  async readWhole(path: string): Promise<Uint8Array> {
    this.#needDescriptor();
    return this.#inode(path).cached.view().slice();
  }

  async sizeOf(path: string): Promise<number> {
    return this.#inode(path).cached.length;
  }

  async create(path: string): Promise<LogFile> {
    await this.#step();
    this.#needDescriptor();
    if (this.#names.has(path)) throw systemError('EEXIST');
    if (this.isFull) throw systemError('ENOSPC');
    const inode = inodeOf(new FileBytes());
    this.#change(path, (names) => names.set(path, inode));
    return this.#open(inode);
  }

  async openForWriting(path: string): Promise<LogFile> {
    this.#needDescriptor();
    return this.#open(this.#inode(path));
  }

  async openForReading(path: string): Promise<LogFile> {
    this.#needDescriptor();
    return this.#open(this.#inode(path));
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#step();
    const inode = this.#inode(from);
    this.#change(to, (names) => {
      names.delete(from);
      names.set(to, inode);
    });
  }

  async remove(path: string): Promise<void> {
    await this.#step();
    this.#inode(path);
    this.#change(path, (names) => names.delete(path));
  }

  async syncDirectory(path: string): Promise<void> {
    await this.#step();
    this.#needDescriptor();
    if (this.#broken === 'directory sync does nothing') return;
    for (const { directory, apply } of this.#nameChanges) if (directory === path) apply(this.#durableNames);
    this.#nameChanges = this.#nameChanges.filter(({ directory }) => directory !== path);
  }

  #open(inode: Inode): LogFile {
    return {
      write: async (bytes, offset) => {
        await this.#step();
        if (
          (this.copiesOnWrite && this.freeBytes === 0) ||
          offset + bytes.length - inode.cached.length > this.freeBytes
        )
          throw systemError('ENOSPC');
        inode.pending.push({ kind: 'write', offset, bytes: bytes.slice() });
        inode.cached.write(offset, bytes);
        return bytes.length;
      },
      read: async (bytes, offset) => inode.cached.read(offset, bytes),
      dataSync: async () => {
        await this.#step();
        if (this.#broken === 'data sync does nothing') return;
        for (const change of inode.pending.splice(0)) inode.synced.apply(change);
      },
      truncate: async (bytes) => {
        await this.#step();
        inode.pending.push({ kind: 'truncate', bytes });
        inode.cached.resize(bytes);
      },
      close: async () => undefined,
    };
  }

  #change(path: string, apply: NameChange['apply']): void {
    apply(this.#names);
    this.#nameChanges.push({ directory: dirname(path), apply });
  }

  #inode(path: string): Inode {
    const inode = this.#names.get(join(path));
    if (!inode) throw systemError('ENOENT');
    return inode;
  }

  #needDescriptor(): void {
    if (this.isOutOfDescriptors) throw systemError('EMFILE');
  }

  async #step(): Promise<void> {
    if (this.fails) throw systemError('EIO');
    if (++this.#operations < this.#powerCutAt) return;
    this.#onPowerCut();
    await new Promise(() => undefined);
  }
}

function inodeOf(synced: FileBytes): Inode {
  return { synced, cached: synced.copy(), pending: [] };
}

function survivingBytes(inode: Inode, random: Random): FileBytes {
  const keep = random.pick([0, 0.5, 0.9, 1]);
  const file = inode.synced.copy();
  for (const change of inode.pending) {
    if (change.kind === 'truncate') {
      if (random.chance(keep)) file.apply(change);
      continue;
    }
    for (let from = 0; from < change.bytes.length;) {
      const to = Math.min(change.bytes.length, from + SECTOR_BYTES - ((change.offset + from) % SECTOR_BYTES));
      if (random.chance(keep)) file.write(change.offset + from, change.bytes.subarray(from, to));
      from = to;
    }
  }
  return file;
}

/**
 * The bytes of a file, changed in place. Copying a whole segment for every write would dominate the run time of a
 * simulation.
 */
class FileBytes {
  /** May lack the zeros at the end of the file, which are most of a preallocated segment. */
  #bytes = new Uint8Array(0);
  length = 0;

  view(): Uint8Array {
    return this.#reserve(this.length).subarray(0, this.length);
  }

  copy(): FileBytes {
    const copy = new FileBytes();
    copy.#bytes = this.#bytes.slice(0, this.length);
    copy.length = this.length;
    return copy;
  }

  apply(change: Change): void {
    if (change.kind === 'write') this.write(change.offset, change.bytes);
    else this.resize(change.bytes);
  }

  /** Returns the number of bytes that the file has there. */
  read(offset: number, target: Uint8Array): number {
    const count = Math.max(0, Math.min(target.length, this.length - offset));
    target.fill(0, 0, count).set(this.#bytes.subarray(offset, offset + count));
    return count;
  }

  write(offset: number, bytes: Uint8Array): void {
    if (offset < this.length || !areZeros(bytes)) this.#reserve(offset + bytes.length).set(bytes, offset);
    this.length = Math.max(this.length, offset + bytes.length);
  }

  /** Truncates the file, or extends it with zeros. */
  resize(length: number): void {
    this.#bytes.fill(0, length, this.length);
    this.length = length;
  }

  #reserve(length: number): Uint8Array {
    if (length <= this.#bytes.length) return this.#bytes;
    const larger = new Uint8Array(Math.max(length, 2 * this.#bytes.length));
    larger.set(this.#bytes);
    return (this.#bytes = larger);
  }
}

/** The first is zero, and each equals the next. */
const areZeros = (bytes: Uint8Array): boolean =>
  bytes[0] === 0 && Buffer.compare(bytes.subarray(1), bytes.subarray(0, -1)) === 0;
