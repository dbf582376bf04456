/** Nodes that are started without `server.auth_mode`, on data that has keys. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LocalAccess } from '@engram/api/access/local-access';
import { resolveConfig } from '@engram/cli/config';
import { createMemoryClient } from '@engram/rpc';
import { pino } from 'pino';
import { afterAll, expect, test, vi } from 'vitest';
import { startServer, type RunningServer } from '../src/server.js';
import { quickFetch } from '@engram/api/test/quick-tier';

vi.setConfig({ expect: { poll: { timeout: 30_000, interval: 100 } } });

const directory = mkdtempSync(join(tmpdir(), 'engram-keys-off-'));
const running: RunningServer[] = [];
afterAll(async () => {
  await Promise.all(running.map((server) => server.close('the tests are done')));
  rmSync(directory, { recursive: true, force: true });
});

const withKeys = { ENGRAM_SERVER_AUTH_MODE: 'keys' };

async function start(name: string, env: Record<string, string> = {}): Promise<RunningServer> {
  const loaded = resolveConfig({
    env: { ENGRAM_NODE_DATA_DIR: join(directory, name), ENGRAM_NODE_ID: name, ...env },
    flags: { httpPort: '0', grpcPort: '0' },
  });
  running.push(await startServer(loaded, pino({ level: 'silent' })));
  return running.at(-1)!;
}

async function createKey({ dataDirectory }: RunningServer): Promise<number> {
  const { url, key } = JSON.parse(readFileSync(join(dataDirectory, 'local-access.json'), 'utf8')) as LocalAccess;
  const headers = { authorization: `Bearer ${key}`, 'content-type': 'application/json' };
  const body = JSON.stringify({ name: 'shop', roles: ['monitor'] });
  return (await quickFetch(`${url}/api/v1/keys`, { method: 'POST', headers, body })).status;
}

const get = ({ httpAddress }: RunningServer, path = '/api/v1/memory'): Promise<Response> =>
  quickFetch(`http://${httpAddress}${path}`);

test('a node whose data has keys starts without them only if the configuration says so, and then says how to turn them on @slow', async () => {
  const before = await start('alone', withKeys);
  expect(await createKey(before)).toBe(201);
  await before.close('a restart');
  await expect(start('alone')).rejects.toMatchObject({
    code: 'invalid_config',
    hint: expect.stringContaining('"none"'),
  });
  const open = await start('alone', { ENGRAM_SERVER_AUTH_MODE: 'none' });
  expect((await get(open)).status).toBe(200);
  const refused = await get(open, '/api/v1/keys');
  expect(refused.status).toBe(409);
  expect(await refused.text()).toContain('server.auth_mode');
});

test('the data of agents, which has only the key of its machine, is served as before @slow', async () => {
  await (await start('agents', withKeys)).close('a restart');
  expect((await get(await start('agents'))).status).toBe(200);
});

test('a new node of a cluster that has keys answers no client @slow', async () => {
  const inCluster = {
    ENGRAM_CLUSTER_ENABLED: 'true',
    ENGRAM_CLUSTER_SWIM_BIND: '127.0.0.1:0',
    ENGRAM_CLUSTER_SWIM_PRESET: 'fast',
    ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '2',
  };
  const first = await start('c1', { ...inCluster, ...withKeys, ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '1' });
  await expect.poll(() => createKey(first)).toBe(201);
  const joined = await start('c2', { ...inCluster, ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: first.swimAddress! });
  await expect.poll(async () => (await get(joined)).text()).toContain('server.auth_mode is not set');
  const paths = ['/api/v1/system/status', '/readyz', '/livez'];
  expect(await Promise.all(paths.map(async (path) => (await get(joined, path)).status))).toEqual([503, 503, 200]);
  const client = createMemoryClient({ address: joined.grpcAddress });
  await expect(client.get({ id: 'any' }).finally(() => client.close())).rejects.toThrow('server.auth_mode is not set');
});
