/**
 * Stands in for the lock of a file where `flock` is missing. Each contender listens on a Unix socket beside the file, and
 * then looks for others. Such a socket is found by its path, so in every namespace. The kernel accepts connections
 * while its process is paused, and refuses them once it has ended.
 */
import { createHash, randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { open, readdir, unlink } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { isOutOfDescriptors } from './error-codes.js';

/** Contenders that start together may all give way, so each tries again after a random pause. */
const attemptsMax = 6;
const pauseMsMax = 80;
/** A longer path of a socket is silently cut. */
const pathBytesMax = 100;

/** Returns the function that stops listening, or undefined if another process listens for this file. */
export async function listenAlone(
  file: string,
  share?: (socket: string) => Promise<void>,
): Promise<(() => Promise<void>) | undefined> {
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    if (attempt > 1) await pause(randomInt(pauseMsMax));
    const name = `${prefixOf(file)}${randomBytes(6).toString('hex')}`;
    const stop = await listen(dirname(file), name);
    let isAlone = false;
    try {
      await share?.(join(dirname(file), name));
      // Between bind and listen, another process may have taken this socket for a dead one and removed it.
      isAlone = !(await hasListener(file, name)) && (await readdir(dirname(file))).includes(name);
    } finally {
      if (!isAlone) await stop();
    }
    if (isAlone) return stop;
  }
  return undefined;
}

/** Whether a process listens for this file. Removes the sockets of processes that have ended. */
export async function hasListener(file: string, except?: string): Promise<boolean> {
  const [directory, prefix] = [dirname(file), prefixOf(file)];
  for (const name of await readdir(directory)) {
    if (name === except || !name.startsWith(prefix)) continue;
    if (await isListening(directory, name)) return true;
    await unlink(join(directory, name)).catch(() => undefined);
  }
  return false;
}

function prefixOf(file: string): string {
  return `engram.lock-${createHash('sha256').update(basename(file)).digest('hex').slice(0, 12)}-`;
}

async function listen(directory: string, name: string): Promise<() => Promise<void>> {
  const { path, close } = await shortPath(directory, name);
  const server = createServer((socket) => socket.destroy()).unref();
  try {
    // Without `exclusive`, the primary of node:cluster would own the socket.
    await once(server.listen({ path, exclusive: true }), 'listening');
  } catch (error) {
    await close();
    throw error;
  }
  // A connection that cannot be accepted has had its answer from the kernel.
  server.on('error', () => undefined);
  return async () => {
    // This removes the socket by its path, which must still be valid.
    await new Promise((resolve) => server.close(resolve));
    await close();
  };
}

async function isListening(directory: string, name: string): Promise<boolean> {
  const { path, close } = await shortPath(directory, name);
  const socket = connect(path);
  try {
    await once(socket, 'connect');
    return true;
  } catch (error) {
    if (isOutOfDescriptors(error)) throw error;
    // Any other error, such as the full backlog of a paused process, does not prove that the process has ended.
    return !['ECONNREFUSED', 'ENOENT'].includes((error as NodeJS.ErrnoException).code ?? '');
  } finally {
    socket.destroy();
    await close();
  }
}

/** A path of the socket that is short enough, and valid until `close`. */
async function shortPath(directory: string, name: string): Promise<{ path: string; close: () => Promise<void> }> {
  const path = join(directory, name);
  if (Buffer.byteLength(path) <= pathBytesMax) return { path, close: async () => undefined };
  const handle = await open(directory, 'r');
  return { path: `/proc/self/fd/${handle.fd}/${name}`, close: () => handle.close() };
}
