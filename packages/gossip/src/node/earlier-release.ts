import { once } from 'node:events';
import { stat } from 'node:fs/promises';
import { createServer } from 'node:net';
import { EngramError } from '@engram/kernel';
import { fileIdentity, type Unlock } from '@engram/kernel/internal/node';

/**
 * On Linux, release 0.2.0 does not see the lock of a map. It looks for an abstract socket that is named after the lock
 * file, so this takes that name too.
 *
 * @throws EngramError `data_directory_locked`
 */
export async function excludeEarlierRelease(lockFile: string, what: string): Promise<Unlock | undefined> {
  if (process.platform !== 'linux') return undefined;
  const path = `\0engram-gossip ${fileIdentity(await stat(lockFile, { bigint: true }))}`;
  const server = createServer((socket) => socket.destroy()).unref();
  await once(server.listen({ path, exclusive: true }), 'listening').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EADDRINUSE') throw error;
    throw new EngramError('data_directory_locked', `${what} is in use by a process of an earlier release.`);
  });
  return () => new Promise((resolve) => server.close(() => resolve()));
}
