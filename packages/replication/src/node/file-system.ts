import { constants, write } from 'node:fs';
import { open, readdir, readFile, stat, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { isError } from '@engram/kernel/internal/realms';
import {
  diskSpace,
  isOutOfDescriptors,
  lockFileName,
  lockForWriting,
  makeDirectoryDurably,
  replaceFile,
  retryWhileBusy,
  syncDirectory,
  syncFile,
} from '@engram/kernel/internal/node';

/** An open file. Offsets and lengths are in bytes. */
export interface LogFile {
  /** Returns the number of bytes written, which may be less than requested. */
  write(bytes: Uint8Array, offset: number): Promise<number>;
  /**
   * A `write` that resolves when its bytes, and the length of the file, are durable. It says nothing about other writes.
   * @default `write`, then `dataSync`
   */
  writeDurably?(bytes: Uint8Array, offset: number): Promise<number>;
  /** Returns the number of bytes read, which may be less than the buffer holds. 0 means the end of the file. */
  read(bytes: Uint8Array, offset: number): Promise<number>;
  /** When it resolves, the data and the length of the file are durable. */
  dataSync(): Promise<void>;
  /** Truncates the file to that length, or extends it with zeros. */
  truncate(bytes: number): Promise<void>;
  /** Closes the file without a sync. */
  close(): Promise<void>;
}

/** The file system operations that the log uses. Tests can replace them with an implementation that fails on demand. */
export interface LogFileSystem {
  /** Creates the directory and its parents. Succeeds if it exists. */
  makeDirectory(path: string): Promise<void>;
  /**
   * Makes the caller the only writer of the directory, until it calls the result. Rejects with `data_directory_locked`.
   * @default no lock, for files that only one process can see
   */
  lock?(directory: string): Promise<() => Promise<void>>;
  /** Returns the file names without the path, in no particular order. */
  list(directory: string): Promise<readonly string[]>;
  /** Returns all bytes of a file. */
  readWhole(path: string): Promise<Uint8Array>;
  /** Returns the length of a file. Without it, opening a log reads every segment. */
  sizeOf?(path: string): Promise<number>;
  /** Measures the disk of a directory. Without it, or if it resolves to undefined, a full disk is noticed only when a write fails. */
  diskSpace?(directory: string): Promise<{ readonly freeBytes: number; readonly sizeBytes: number } | undefined>;
  /** Creates a file. Fails if it exists. */
  create(path: string): Promise<LogFile>;
  /** Opens a file for reading and writing. Fails if it does not exist. */
  openForWriting(path: string): Promise<LogFile>;
  /** Fails if the file does not exist. */
  openForReading(path: string): Promise<LogFile>;
  /** Replaces a file that has the new name. */
  rename(from: string, to: string): Promise<void>;
  /** Fails if the file does not exist. */
  remove(path: string): Promise<void>;
  /** When it resolves, all creations, renames and removals in the directory are durable. */
  syncDirectory(path: string): Promise<void>;
}

/** The file system of the machine. */
export const nodeFileSystem: LogFileSystem = {
  makeDirectory: (path) => makeDirectoryDurably(path, 0o700),
  lock: (directory) => lockForWriting(join(directory, lockFileName), `The log in ${directory}`),
  list: (directory) => readdir(directory),
  readWhole: (path) => retryWhileBusy(() => readFile(path)),
  sizeOf: async (path) => (await stat(path)).size,
  diskSpace,
  create: (path) => openFile(path, 'wx+'),
  // Only Linux promises as much for O_DSYNC as for fdatasync. On macOS it leaves the data in the cache of the drive.
  openForWriting: (path) => (process.platform === 'linux' ? openWithDurableWrites(path) : openFile(path, 'r+')),
  openForReading: (path) => openFile(path, 'r'),
  rename: replaceFile,
  remove: (path) => retryWhileBusy(() => unlink(path)),
  syncDirectory,
};

async function openFile(path: string, flags: string): Promise<LogFile> {
  const handle = await retryWhileBusy(() => open(path, flags, 0o600));
  return {
    write: async (bytes, offset) => (await handle.write(bytes, 0, bytes.length, offset)).bytesWritten,
    read: async (bytes, offset) => (await handle.read(bytes, 0, bytes.length, offset)).bytesRead,
    dataSync: () => syncFile(handle, 'data'),
    truncate: (bytes) => handle.truncate(bytes),
    close: () => handle.close(),
  };
}

/** A second descriptor writes and syncs in one system call, which saves a trip through the thread pool. */
async function openWithDurableWrites(path: string): Promise<LogFile> {
  const file = await openFile(path, 'r+');
  const durable = await open(path, constants.O_WRONLY | constants.O_DSYNC).catch(async (error: unknown) => {
    await file.close();
    throw error;
  });
  let writing: Promise<unknown> | undefined;
  return {
    ...file,
    // With a callback, because `FileHandle.write` costs several times as much CPU time.
    writeDurably: (bytes, offset) =>
      (writing = new Promise<number>((resolve, reject) =>
        write(durable.fd, bytes, 0, bytes.length, offset, (error, written) =>
          error ? reject(error) : resolve(written),
        ),
      )),
    async close() {
      // The handle does not know of that write, and another file could get the number of its descriptor.
      await writing?.catch(() => undefined);
      await Promise.all([durable.close(), file.close()]);
    },
  };
}

/** Writes all of `bytes`, in several calls if the file system accepts only a part at a time. */
export function writeFully(file: LogFile, bytes: Uint8Array, offset: number): Promise<void> {
  return writeAll(file, bytes, offset);
}

/** The same for anything that writes. */
export async function writeAll(file: Pick<LogFile, 'write'>, bytes: Uint8Array, offset: number): Promise<void> {
  for (let written = 0; written < bytes.length;) {
    const more = await file.write(bytes.subarray(written), offset + written);
    if (more <= 0) throw new Error('the file system wrote nothing and gave no reason');
    written += more;
  }
}

/**
 * Writes a file atomically: after a crash, `path` has either its new content or its old one. The new content is
 * written and synced to a temporary file, which is then renamed.
 */
export async function createWhole(
  fileSystem: LogFileSystem,
  /** The directory to sync. Without it, a crash may undo the rename until the caller has synced it. */
  directory: string | undefined,
  path: string,
  bytes: Uint8Array,
): Promise<void> {
  const temporary = `${path}${TEMPORARY_SUFFIX}`;
  await fileSystem.remove(temporary).catch(ignoreMissing);
  try {
    await withFile(await fileSystem.create(temporary), async (file) => {
      await writeFully(file, bytes, 0);
      await file.dataSync();
    });
    await fileSystem.rename(temporary, path);
  } catch (error) {
    // Best effort: a leftover file is harmless, and the original error matters more.
    await fileSystem.remove(temporary).catch(() => undefined);
    throw error;
  }
  try {
    if (directory !== undefined) await fileSystem.syncDirectory(directory);
  } catch (error) {
    // The sync has not begun, so the caller may repeat the whole write.
    if (isOutOfDescriptors(error)) throw error;
    // The file has its final name, but the rename may not be durable. This error must not look like a full disk, so
    // it hides the original error code.
    throw new Error(`syncing the directory after creating a file failed: ${String(error)}`, { cause: error });
  }
}

/** Suffix of an unfinished file. It contains no acknowledged data. */
export const TEMPORARY_SUFFIX = '.new';

export async function withFile<Result>(file: LogFile, use: (file: LogFile) => Promise<Result>): Promise<Result> {
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}

/** Returns the code of a system error, such as `ENOSPC`, or undefined for any other error. */
export function systemCode(error: unknown): string | undefined {
  return isError(error) && 'code' in error && typeof error.code === 'string' ? error.code : undefined;
}

export function ignoreMissing(error: unknown): void {
  if (systemCode(error) !== 'ENOENT') throw error;
}
