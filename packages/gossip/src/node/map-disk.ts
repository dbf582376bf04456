import { mkdir, open, readFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import {
  lockForWriting,
  removePath,
  replaceFile,
  syncDirectory,
  syncFile,
  type MapDisk,
} from '@engram/kernel/internal/node';
import { excludeEarlierRelease } from './earlier-release.js';

/** The disk of this machine. */
export const systemDisk: MapDisk = {
  resolve,
  createDirectory,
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
    return async () => {
      await admit?.();
      await unlock();
    };
  } catch (error) {
    await unlock();
    throw error;
  }
}

async function createDirectory(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true });
  if (first === undefined) return;
  for (let created = path; created.length >= first.length; created = dirname(created))
    await syncDirectory(dirname(created));
}
