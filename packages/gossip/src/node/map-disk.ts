import { open, readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import {
  guardOfLock,
  lockForWriting,
  makeDirectoryDurably,
  removePath,
  replaceFile,
  syncDirectory,
  syncFile,
  withGuard,
  type MapDisk,
} from '@engram/kernel/internal/node';
import { excludeEarlierRelease } from './earlier-release.js';

/** The disk of this machine. */
export const systemDisk: MapDisk = {
  resolve,
  createDirectory: makeDirectoryDurably,
  lock: lockMap,
  read: (path) => readFile(path),
  async open(path, flags) {
    const file = await open(path, flags, 0o600);
    return {
      appendFile: (data) => file.appendFile(data),
      datasync: () => syncFile(file, 'data'),
      close: () => file.close(),
    };
  },
  remove: (path) => removePath(path, { force: true }),
  replace: replaceFile,
  syncDirectory,
};

/** Maps share a directory, so each has a lock of its own. */
async function lockMap(path: string): Promise<() => Promise<void>> {
  const unlock = await lockForWriting(`${path}.lock`, path);
  try {
    const admit = await excludeEarlierRelease(`${path}.lock`, path);
    return withGuard(async () => {
      await admit?.();
      await unlock();
    }, guardOfLock(unlock));
  } catch (error) {
    await unlock();
    throw error;
  }
}
