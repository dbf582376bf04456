import { spawn, type SendHandle } from 'node:child_process';
import { once } from 'node:events';
import type { Server } from 'node:net';

const echo = "process.on('message', (count, handle) => { while (count-- > 0) process.send(count, handle); })";

/**
 * Makes further descriptors of a listening socket, if a process can start. Node.js has no `dup`, but a descriptor that a child
 * process sends back is a new one. The child never accepts a connection, but holds the port until the promise resolves.
 */
export async function copyHandle(
  server: Server,
  count: number,
  onCopy: (handle: { close(): void }) => void,
): Promise<void> {
  try {
    const child = spawn(process.execPath, ['--eval', echo], {
      env: {},
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      timeout: 30_000,
    });
    child.on('error', () => undefined);
    child.on('message', (left, handle) => {
      if (handle) onCopy(handle as { close(): void });
      if (left === 0 || !server.listening) child.kill();
    });
    child.send(count, (server as Server & { _handle: SendHandle })._handle);
    await once(child, 'exit');
  } catch {
    // The server goes on with one descriptor.
  }
}
