/**
 * A library node shares libuv's four threads with its application, where a few password hashes would hold up the writes of the
 * whole cluster. So its logs get a thread of their own. Checkpoints stay in the pool, where they cannot delay the logs.
 */
import { constants } from 'node:fs';
import { dirname, join } from 'node:path';
import { guardOfLock, retryWhileBusy, withGuard } from '@engram/kernel/internal/node';
import type { LogFile, LogFileSystem } from '@engram/replication';
import type { Host } from '../host.js';
import { isNodeJs } from '../runtime.js';
import { FileThread } from './file-thread.js';

/** The host of one real node. The thread runs while its directory is open. Where none can start, the logs use the pool. */
export function withLogThread(host: Host): Host {
  if (!host.hasRealSockets || !isNodeJs()) return host;
  const { files } = host;
  const threads = new Map<string, FileThread>();
  function inLog<Rest extends unknown[], Result>(
    usual: (path: string, ...rest: Rest) => Promise<Result>,
    onThread: (thread: FileThread, path: string, ...rest: Rest) => Promise<Result>,
  ): typeof usual {
    return (path, ...rest) => {
      const thread = threads.get(path) ?? threads.get(dirname(path));
      return thread ? retryWhileBusy(() => onThread(thread, path, ...rest)) : usual(path, ...rest);
    };
  }
  const threaded: LogFileSystem = {
    ...files,
    create: inLog(files.create, (thread, path) => openOn(thread, path, 'wx+')),
    openForWriting: inLog(files.openForWriting, (thread, path) => openOn(thread, path, 'r+')),
    rename: inLog(files.rename, (thread, from, to) => thread.call('rename', from, to)),
    remove: inLog(files.remove, (thread, path) => thread.call('unlink', path)),
    ...(process.platform !== 'win32' && { syncDirectory: inLog(files.syncDirectory, syncDirectoryOn) }),
  };
  return {
    ...host,
    files: threaded,
    async openDirectory(...args) {
      const directory = await host.openDirectory(...args);
      try {
        const thread = new FileThread();
        threads.set(directory.walPath, thread).set(join(directory.path, 'cluster'), thread);
        const release = (): Promise<void> => thread.close().finally(() => directory.release());
        return { ...directory, release: withGuard(release, guardOfLock(directory.release)) };
      } catch {
        return directory;
      }
    },
  };
}

async function openOn(thread: FileThread, path: string, flags: 'wx+' | 'r+'): Promise<LogFile> {
  const fds = [await thread.call<number>('open', path, flags, 0o600)];
  // Another file may get the number of a closed descriptor, so later calls must fail for the lack of one.
  const close = async (): Promise<void> =>
    void (await Promise.all(fds.splice(0).map((fd) => thread.call('close', fd))));
  const writeTo = (index: number) => (bytes: Uint8Array, offset: number) => thread.write(fds[index], bytes, offset);
  try {
    // Only on Linux is such a write as durable as a sync.
    if (flags === 'r+' && process.platform === 'linux')
      fds.push(await thread.call('open', path, constants.O_WRONLY | constants.O_DSYNC));
  } catch (error) {
    await close();
    throw error;
  }
  return {
    write: writeTo(0),
    ...(fds.length > 1 && { writeDurably: writeTo(1) }),
    async read(bytes, offset) {
      const read = await thread.call<Uint8Array>('read', fds[0], new Uint8Array(bytes.length), 0, bytes.length, offset);
      bytes.set(read);
      return read.length;
    },
    dataSync: () => thread.call('fdatasync', fds[0]),
    truncate: (length) => thread.call('ftruncate', fds[0], length),
    close,
  };
}

async function syncDirectoryOn(thread: FileThread, path: string): Promise<void> {
  const fd = await thread.call<number>('open', path, 'r');
  try {
    await thread.call('fsync', fd);
  } catch (error) {
    // Some file systems cannot sync a directory.
    if (!['EINVAL', 'ENOTSUP'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  } finally {
    await thread.call('close', fd);
  }
}
