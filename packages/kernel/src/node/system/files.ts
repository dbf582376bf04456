import { renameSync } from 'node:fs';
import { open, rename } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';

/** The pauses between attempts on Windows, about five seconds in all. They differ, so that they cannot keep step with a poller. */
const retryPausesMs = Array.from({ length: 60 }, (_, attempt) => 1 + 3 * attempt);

/**
 * Renames a file or a directory, and atomically replaces a file that has the new name. Windows refuses while any
 * process has the target open, be it a reader or a virus scanner: there it is repeated for about five seconds.
 */
export async function replaceFile(from: string, to: string): Promise<void> {
  for (const pauseMs of retryPausesMs) {
    try {
      return await rename(from, to);
    } catch (error) {
      if (!isOpenElsewhere(error)) throw error;
    }
    await pause(pauseMs);
  }
  return rename(from, to);
}

/** {@link replaceFile} for commands that have nothing else to do: it blocks the thread while it waits. */
export function replaceFileSync(from: string, to: string): void {
  for (const pauseMs of retryPausesMs) {
    try {
      return renameSync(from, to);
    } catch (error) {
      if (!isOpenElsewhere(error)) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs);
  }
  renameSync(from, to);
}

function isOpenElsewhere(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return process.platform === 'win32' && (code === 'EPERM' || code === 'EACCES' || code === 'EBUSY');
}

/**
 * Makes the creations, renames and removals in a directory durable. Windows flushes only a handle that may write, so
 * there the directory is opened for writing; a file system that refuses this has no other way, and is left to its journal.
 */
export async function syncDirectory(path: string): Promise<void> {
  const windows = process.platform === 'win32';
  try {
    const directory = await open(path, windows ? 'r+' : 'r');
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
  } catch (error) {
    const unsupported = windows ? ['EPERM', 'EACCES', 'EISDIR', 'EINVAL', 'ENOTSUP', 'EBUSY'] : ['EINVAL', 'ENOTSUP'];
    if (!unsupported.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  }
}
