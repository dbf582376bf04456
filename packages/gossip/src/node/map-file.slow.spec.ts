import { once } from 'node:events';
import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileIdentity } from '@engram/kernel/internal/node';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { openSharedMap, type LiveMap, type SharedMapOptions } from '../index.js';

const larger = <Value>(a: Value, b: Value): Value => (a > b ? a : b);
let directory: string;
let path: string;
const maps: LiveMap<unknown>[] = [];

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'gossip-'));
  path = join(directory, 'map.map');
});
afterEach(async () => {
  for (const map of maps.splice(0)) await map.close();
  await rm(directory, { recursive: true });
});
async function start(options: SharedMapOptions = { directory }): Promise<LiveMap<unknown>> {
  maps.push(await openSharedMap<unknown>(larger, options));
  return maps.at(-1)!;
}

test('a map that a process of release 0.2.0 has open is refused', async ({ skip }) => {
  skip(process.platform !== 'linux', 'elsewhere that release takes the same lock');
  const lock = `${path}.lock`;
  await writeFile(lock, '');
  const earlier = createServer().listen(`\0engram-gossip ${fileIdentity(await stat(lock, { bigint: true }))}`);
  await once(earlier, 'listening');
  await expect(start()).rejects.toMatchObject({ code: 'data_directory_locked' });
  await once(earlier.close(), 'close');
  expect((await start()).size).toBe(0);
});
