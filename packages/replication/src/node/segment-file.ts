import { isDiskFull } from '@engram/kernel/internal/node';
import { writeAll, type LogFile } from './file-system.js';

/** Shared by all logs, because new memory costs a page fault for each page, and hastens the next full garbage collection. */
let zeros = new Uint8Array(0);

/**
 * A segment that is open for writing. It preallocates space: if a group ends after the preallocated space, more zeros
 * are written behind it, and the next groups overwrite them. The sync of a growing file also writes its length and
 * block map, which costs about as much as the data. Recovery accepts zeros at the end of a segment.
 */
export class SegmentFile {
  readonly #file: LogFile;
  readonly #preallocateBytes: number;
  /** End of the written data. Invariant: written <= preallocated. */
  #written: number;
  #preallocated: number;
  /** The same file, whose writes are durable at once. Undefined if the file system has no such writes. */
  readonly #durable: Pick<LogFile, 'write'> | undefined;
  #isSynced = false;
  #hasGrown = false;

  constructor(file: LogFile, bytes: number, preallocateBytes: number) {
    this.#file = file;
    this.#written = bytes;
    this.#preallocated = bytes;
    this.#preallocateBytes = preallocateBytes;
    this.#durable = file.writeDurably && { write: file.writeDurably.bind(file) };
  }

  /** Whether all that was written is durable, so that no `dataSync` is needed. */
  get isSynced(): boolean {
    return this.#isSynced;
  }

  /** The length of a file with preallocation, if it has grown since the last call. */
  takeGrowth(): number | undefined {
    if (!this.#hasGrown) return undefined;
    this.#hasGrown = false;
    return this.#preallocated;
  }

  async write(bytes: Uint8Array, offset: number): Promise<void> {
    const end = offset + bytes.length;
    // A group that is followed by new zeros shares one sync with them.
    const durable = this.#isSynced && end <= this.#preallocated ? this.#durable : undefined;
    this.#isSynced = false;
    await writeAll(durable ?? this.#file, bytes, offset);
    this.#isSynced = durable !== undefined;
    this.#written = end;
    if (end <= this.#preallocated) return;
    this.#preallocated = end;
    if (this.#preallocateBytes > 0) await this.#preallocate();
  }

  async dataSync(): Promise<void> {
    await this.#file.dataSync();
    this.#isSynced = true;
  }

  /** Truncates the file to `bytes`. */
  async truncate(bytes: number): Promise<void> {
    this.#isSynced = false;
    await this.#file.truncate(bytes);
    this.#written = bytes;
    this.#preallocated = bytes;
  }

  /**
   * Removes the unused preallocated space and closes the file. All entries were synced before, so an error here loses
   * nothing: at worst some zeros remain at the end.
   */
  async finish(keepsSpace = false): Promise<void> {
    if (!keepsSpace && this.#written < this.#preallocated)
      await this.#file.truncate(this.#written).catch(() => undefined);
    await this.#file.close().catch(() => undefined);
  }

  /** Preallocates space. A lack of space is no error here: the disk counts as full only when a group does not fit. */
  async #preallocate(): Promise<void> {
    this.#hasGrown = true;
    try {
      await writeAll(this.#file, zerosOf(this.#preallocateBytes), this.#preallocated);
      this.#preallocated += this.#preallocateBytes;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      await this.#file.truncate(this.#preallocated);
    }
  }
}

function zerosOf(length: number): Uint8Array {
  if (zeros.length < length) zeros = new Uint8Array(length);
  return zeros.subarray(0, length);
}
