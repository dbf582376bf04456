import { closeSync, openSync, readdirSync, readSync, readv } from 'node:fs';
import { lstat, mkdir, open, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { diskSpace, removePath, syncFile, type DirectoryGuard } from '@engram/kernel/internal/node';
import { openDirect, writeDirect } from './direct-writes.js';

/** Fills the target with the next bytes of a file. Throws if the file ends before that. */
export type ReadInto = (target: Uint8Array) => void;

/** A file of which the header is read. The next bytes belong into the targets. */
export interface Decoding<Result> {
  readonly targets: readonly Uint8Array[];
  /** Must be called for each target, in order. */
  filled(target: Uint8Array): void;
  /** Reads the rest. */
  finish(): Result;
}

/** What another thread needs to write a file. */
export interface SegmentPlace {
  readonly directory: string;
  /** One number in shared memory, which `SegmentFiles.hurry` sets. */
  readonly hurry: Int32Array;
}

/** Where segments are kept, by their numbers. */
export interface SegmentFiles {
  list(): readonly number[];
  /**
   * Creates a file. Each chunk is written before the next is asked for. Rejects if the disk has little room.
   *
   * @param bytes About how many the chunks have.
   * @param isPassing Whether another file will replace it soon, so that no start is likely to read it.
   */
  write(file: number, bytes: number, chunks: Iterable<Uint8Array>, isPassing?: boolean): Promise<void>;
  /** For the start: it blocks the thread. */
  read<Result>(file: number, decode: (readInto: ReadInto) => Result): Result;
  /** Does nothing for a file that does not exist. */
  remove(file: number): Promise<void>;
  /** No request waits for the disk any more, so writes and removals need not spare it. */
  hurry?(): void;
  /** Throws if the directory is no longer that of this store. Files in RAM have no place. */
  place?(): SegmentPlace;
}

/** A cache must not take the room that the log and the store need next. */
const reserveBytes = 256 * 2 ** 20;
const batchBytes = 16 * 2 ** 20;
/** The syncs of the log wait while the disk writes or discards, so it gets no more than this at once. */
const stepBytes = 8 * 2 ** 20;
const discardedBytes = 2 * 2 ** 20;

/** The end of a file is not synced. A checksum finds those that a power failure has cut. */
export function segmentFilesIn(
  directory: string,
  guard?: DirectoryGuard,
  hurry: Int32Array = new Int32Array(new SharedArrayBuffer(4)),
): SegmentFiles {
  const pathOf = (file: number): string => pathIn(directory, file);
  const isInHurry = (): boolean => Atomics.load(hurry, 0) === 1;
  return {
    hurry() {
      Atomics.store(hurry, 0, 1);
    },
    place() {
      guard?.check();
      return { directory, hurry };
    },
    list() {
      try {
        return readdirSync(directory).flatMap((name) =>
          /^\d+\.segment$/.test(name) ? [Number.parseInt(name, 10)] : [],
        );
      } catch {
        return [];
      }
    },
    async write(file, bytes, chunks, isPassing) {
      guard?.check();
      await mkdir(directory, { recursive: true, mode: 0o700 });
      const { freeBytes } = await diskSpace(directory);
      if (freeBytes < 2 * bytes + reserveBytes) throw new Error(`the disk of ${directory} has too little room`);
      const handle = await open(pathOf(file), 'w', 0o600);
      const direct = isPassing === true ? await openDirect(pathOf(file)) : undefined;
      try {
        let position = 0;
        let unsyncedBytes = 0;
        for (const chunk of chunks) {
          let at = direct === undefined ? 0 : await writeDirect(direct, chunk, position);
          unsyncedBytes += chunk.length - at;
          while (at < chunk.length)
            at += (await handle.write(chunk, at, chunk.length - at, position + at)).bytesWritten;
          position += chunk.length;
          if (unsyncedBytes < stepBytes || isInHurry()) continue;
          await syncFile(handle, 'data');
          unsyncedBytes = 0;
        }
      } finally {
        await Promise.all([handle.close(), direct?.close()]);
      }
    },
    read(file, decode) {
      const reader = new FileReader(pathOf(file));
      try {
        return decode(reader.readInto);
      } finally {
        reader.close();
      }
    },
    async remove(file) {
      guard?.check();
      // The removal reports what is wrong with the file.
      await shrink(pathOf(file), isInHurry).catch(() => undefined);
      await removePath(pathOf(file), { force: true });
    },
  };
}

/** Leaves alone a file that a copy of the directory shares by a link. */
async function shrink(path: string, isInHurry: () => boolean): Promise<void> {
  const { size, nlink } = await lstat(path);
  if (nlink > 1) return;
  for (let left = size - discardedBytes; left > 0 && !isInHurry(); left -= discardedBytes) await truncate(path, left);
}

/** Fills the targets on the thread pool. All reads begin before this returns, and need no turn of the event loop. */
export async function readInBackground<Result>(
  directory: string,
  file: number,
  begin: (readInto: ReadInto) => Decoding<Result>,
): Promise<Result> {
  const reader = new FileReader(pathIn(directory, file));
  let reads: Promise<readonly Uint8Array[]>[] = [];
  try {
    const { targets, filled, finish } = begin(reader.readInto);
    reads = batchesOf(targets).map((batch) => reader.readLater(batch));
    for (const read of reads) read.catch(() => undefined);
    for (const read of reads) for (const target of await read) filled(target);
    return finish();
  } finally {
    await Promise.allSettled(reads);
    reader.close();
  }
}

const pathIn = (directory: string, file: number): string => join(directory, `${file}.segment`);

/** Small enough that the first can be summed while the others are read. One call takes 1 024 buffers at most. */
function batchesOf(targets: readonly Uint8Array[]): Uint8Array[][] {
  const batches: Uint8Array[][] = [];
  let bytes = Infinity;
  for (const target of targets) {
    if (bytes + target.length > batchBytes || batches.at(-1)!.length === 1_024) {
      batches.push([]);
      bytes = 0;
    }
    batches.at(-1)!.push(target);
    bytes += target.length;
  }
  return batches;
}

class FileReader {
  readonly #path: string;
  readonly #fd: number;
  #position = 0;

  constructor(path: string) {
    this.#path = path;
    this.#fd = openSync(path, 'r');
  }

  readonly readInto: ReadInto = (target) => {
    for (let at = 0; at < target.length;) {
      const read = readSync(this.#fd, target, at, Math.min(target.length - at, 2 ** 30), this.#position);
      if (read === 0) throw new Error(`${this.#path} is cut short`);
      at += read;
      this.#position += read;
    }
  };

  /** Passes over the bytes at once. */
  async readLater(targets: readonly Uint8Array[]): Promise<readonly Uint8Array[]> {
    const bytes = targets.reduce((sum, { length }) => sum + length, 0);
    this.#position += bytes;
    const { bytesRead } = await promisify(readv)(this.#fd, targets, this.#position - bytes);
    if (bytesRead < bytes) throw new Error(`${this.#path} was not read in full`);
    return targets;
  }

  close(): void {
    closeSync(this.#fd);
  }
}
