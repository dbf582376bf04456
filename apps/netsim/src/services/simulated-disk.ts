import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import type { MapDisk } from '@engram/kernel/internal/node';
import type { LogFileSystem } from '@engram/replication';

/** The working directory of a simulated process is the root, so `data`, `./data/` and `/data` are one directory. */
const resolve = (path: string): string => join('/', path, '.');

/** A machine's disk as the libraries of one process use it. The locks end with the process. */
export function simulatedDisk(disk: LogFileSystem) {
  const locked = new Set<string>();
  const lock = async (path: string): Promise<() => Promise<void>> => {
    if (locked.has(resolve(path)))
      throw new EngramError('data_directory_locked', `${path} is already open in this process.`);
    locked.add(resolve(path));
    return async () => void locked.delete(resolve(path));
  };
  const files: LogFileSystem = {
    ...disk,
    lock,
    list: (path) => disk.list(resolve(path)),
    readWhole: (path) => disk.readWhole(resolve(path)),
    sizeOf: (path) => disk.sizeOf!(resolve(path)),
    create: (path) => disk.create(resolve(path)),
    openForWriting: (path) => disk.openForWriting(resolve(path)),
    openForReading: (path) => disk.openForReading(resolve(path)),
    rename: (from, to) => disk.rename(resolve(from), resolve(to)),
    remove: (path) => disk.remove(resolve(path)),
    syncDirectory: (path) => disk.syncDirectory(resolve(path)),
  };
  const mapDisk: MapDisk = {
    resolve,
    lock,
    createDirectory: files.makeDirectory,
    replace: files.rename,
    syncDirectory: files.syncDirectory,
    read: async (path) => Buffer.from(await files.readWhole(path)),
    remove: (path) =>
      files.remove(path).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOENT') throw error;
      }),
    async open(path, flags) {
      if (flags === 'w') await mapDisk.remove(path);
      const file = await (flags === 'w' ? files.create(path) : files.openForWriting(path));
      let end = (await files.readWhole(path)).length;
      return {
        appendFile: async (data) => void (end += await file.write(Buffer.from(data), end)),
        datasync: () => file.dataSync(),
        close: () => file.close(),
      };
    },
  };
  const openDirectory = async (path: string) => ({ path, walPath: join(path, 'wal'), release: await lock(path) });
  return { files, mapDisk, openDirectory };
}
