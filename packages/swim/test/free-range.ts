import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';

/** Below the ports that the system and other tests choose. Test files that run at the same time use different parts. */
const partPorts = 400;
const partStart = 3_500 + partPorts * (Number(process.env['VITEST_POOL_ID'] ?? 0) % 8);

/** Ports in a row on 127.0.0.1, on which nobody listens. */
export async function freeRange(count: number): Promise<{ first: number; last: number; range: string }> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const first = partStart + randomInt(partPorts - count);
    const last = first + count - 1;
    const areFree = await Promise.all(Array.from({ length: count }, (_, offset) => isFree(first + offset)));
    if (areFree.every(Boolean)) return { first, last, range: `127.0.0.1:${first}-${last}` };
  }
  throw new Error(`127.0.0.1 has no ${count} free ports in a row from ${partStart} on`);
}

function isFree(port: number): Promise<boolean> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
