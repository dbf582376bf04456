import { once } from 'node:events';
import { createServer } from 'node:net';
import { fileIdentity, openLocked } from '@engram/kernel/node';

/**
 * Takes a lock that ends with the process, and returns the function that releases it. Undefined if another holds it.
 * Node.js cannot lock a file on Linux, so an abstract socket that is named after the file stands in for the lock.
 */
export async function lockFile(path: string): Promise<(() => Promise<void>) | undefined> {
  const file = await openLocked(path, () => true);
  if (file === undefined) return undefined;
  if (process.platform !== 'linux') return () => file.close();
  const server = createServer((socket) => socket.destroy()).unref();
  try {
    // Without `exclusive`, the workers of node:cluster would share the socket.
    server.listen({ path: `\0engram-gossip ${fileIdentity(await file.stat({ bigint: true }))}`, exclusive: true });
    await once(server, 'listening');
  } catch (error) {
    await file.close();
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return undefined;
    throw error;
  }
  return async () => {
    await new Promise((resolve) => server.close(resolve));
    await file.close();
  };
}
