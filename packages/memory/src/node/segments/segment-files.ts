import { closeSync, openSync, readdirSync, readSync, readv } from 'node:fs';
import { mkdir, open, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { removePath } from '@engram/kernel/node';

/** Fills the target with the next bytes of a file. Throws if the file ends before that. */
export type ReadInto = (target: Uint8Array) => void;

/** A file of which the header is read. `finish` reads the rest, once the targets are filled with the next bytes. */
export interface Decoding<Result> {
  readonly targets: readonly Uint8Array[];
  finish(): Result;
}

/** Where segments are kept, by their numbers. */
export interface SegmentFiles {
  list(): readonly number[];
  /**
   * Creates a file. Each chunk is written before the next is asked for. Rejects if the disk has little room.
   *
   * @param bytes About how many the chunks have.
   */
  write(file: number, bytes: number, chunks: Iterable<Uint8Array>): Promise<void>;
  /** For the start: it blocks the thread. */
  read<Result>(file: number, decode: (readInto: ReadInto) => Result): Result;
  /** Does nothing for a file that does not exist. */
  remove(file: number): Promise<void>;
}

/** A cache must not take the room that the log and the store need next. */
const reserveBytes = 256 * 2 ** 20;

/** The files are not synced: that would delay the syncs of the log, and a checksum finds those that a power failure has cut. */
export function segmentFilesIn(directory: string): SegmentFiles {
  const pathOf = (file: number): string => pathIn(directory, file);
  return {
    list() {
      try {
        return readdirSync(directory).flatMap((name) =>
          /^\d+\.segment$/.test(name) ? [Number.parseInt(name, 10)] : [],
        );
      } catch {
        return [];
      }
    },
    async write(file, bytes, chunks) {
      await mkdir(directory, { recursive: true, mode: 0o700 });
      const { bavail, bsize } = await statfs(directory);
      if (bavail * bsize < 2 * bytes + reserveBytes) throw new Error(`the disk of ${directory} has too little room`);
      const handle = await open(pathOf(file), 'w', 0o600);
      try {
        for (const chunk of chunks)
          for (let at = 0; at < chunk.length; ) at += (await handle.write(chunk, at)).bytesWritten;
      } finally {
        await handle.close();
      }
    },
    read(file, decode) {
      const fd = openSync(pathOf(file), 'r');
      try {
        return decode(readerOf(fd, pathOf(file)));
      } finally {
        closeSync(fd);
      }
    },
    remove: (file) => removePath(pathOf(file), { force: true }),
  };
}

/** Fills the targets in one job of the thread pool, which begins before this returns and needs no turn of the event loop. */
export async function readInBackground<Result>(
  directory: string,
  file: number,
  begin: (readInto: ReadInto) => Decoding<Result>,
): Promise<Result> {
  const path = pathIn(directory, file);
  const fd = openSync(path, 'r');
  try {
    const readInto = readerOf(fd, path);
    const { targets, finish } = begin(readInto);
    let { bytesRead } = await promisify(readv)(fd, targets);
    // One call reads 2 GiB at most.
    for (const target of targets) {
      readInto(target.subarray(bytesRead));
      bytesRead = Math.max(0, bytesRead - target.length);
    }
    return finish();
  } finally {
    closeSync(fd);
  }
}

const pathIn = (directory: string, file: number): string => join(directory, `${file}.segment`);

function readerOf(fd: number, path: string): ReadInto {
  return (target) => {
    for (let at = 0; at < target.length; ) {
      const read = readSync(fd, target, at, Math.min(target.length - at, 2 ** 30), null);
      if (read === 0) throw new Error(`${path} is cut short`);
      at += read;
    }
  };
}
