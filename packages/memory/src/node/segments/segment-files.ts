import { closeSync, openSync, readdirSync, readSync } from 'node:fs';
import { mkdir, open, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { removePath } from '@engram/kernel/node';

/** Fills the target with the next bytes of a file. Throws if the file ends before that. */
export type ReadInto = (target: Uint8Array) => void;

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
  const pathOf = (file: number): string => join(directory, `${file}.segment`);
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
        return decode((target) => {
          for (let at = 0; at < target.length; ) {
            const read = readSync(fd, target, at, target.length - at, null);
            if (read === 0) throw new Error(`${pathOf(file)} is cut short`);
            at += read;
          }
        });
      } finally {
        closeSync(fd);
      }
    },
    remove: (file) => removePath(pathOf(file), { force: true }),
  };
}
