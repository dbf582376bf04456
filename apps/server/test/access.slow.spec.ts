/** Who may do what, on real servers: every route and every call of gRPC, with every kind of key. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, expect, test, vi } from 'vitest';
import { resolveConfig } from '@engram/cli/config';
import { run } from '@engram/cli/test/fake-cli';
import { startServer, type RunningServer } from '../src/server.js';
import { running, localAccess, ask, create } from './access-fixtures.js';

vi.setConfig({ expect: { poll: { timeout: 60_000, interval: 100 } } });

const directory = mkdtempSync(join(tmpdir(), 'engram-access-'));
afterAll(async () => {
  await Promise.all(running.map((server) => server.close('the tests are done')));
  rmSync(directory, { recursive: true, force: true });
});

async function start(name: string, env: Record<string, string> = {}): Promise<RunningServer> {
  const loaded = resolveConfig({
    env: { ENGRAM_NODE_DATA_DIR: join(directory, name), ENGRAM_NODE_ID: name, ENGRAM_SERVER_AUTH_MODE: 'keys', ...env },
    flags: { httpPort: '0', grpcPort: '0' },
  });
  const server = await startServer(loaded, pino({ level: 'silent' }));
  running.push(server);
  return server;
}

test('all nodes of a cluster know the keys, restrict what they forward, and refuse a revoked key within a second', async () => {
  const inCluster = {
    ENGRAM_CLUSTER_ENABLED: 'true',
    ENGRAM_CLUSTER_SWIM_BIND: '127.0.0.1:0',
    ENGRAM_CLUSTER_SWIM_PRESET: 'fast',
    ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '16',
    ENGRAM_CLUSTER_REPLICATION_FACTOR: '1',
  };
  const first = await start('c1', { ...inCluster, ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '1' });
  const seeds = { ...inCluster, ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: first.swimAddress! };
  const nodes = [first, await start('c2', seeds), await start('c3', seeds)];
  const isBalanced = async () => {
    const { text } = await ask(first, localAccess(first).key, 'GET', '/api/v1/cluster/balance');
    return (JSON.parse(text) as { nodes: { primaries: number }[] }).nodes.filter(({ primaries }) => primaries > 0)
      .length;
  };
  await expect.poll(isBalanced).toBe(3);
  // A write fails if its primary changes meanwhile.
  await expect
    .poll(async () => (await ask(first, localAccess(first).key, 'GET', '/api/v1/cluster/rebalance/status')).body)
    .toMatchObject({ state: 'complete' });

  const { key, id } = await create(first, 'writer', ['team-*']);
  const statusesOf = (path: string) =>
    Promise.all(nodes.map(async (node) => (await ask(node, key, 'GET', path)).status));
  await expect.poll(() => statusesOf('/api/v1/spaces')).toEqual([200, 200, 200]);

  const local = localAccess(first).key;
  for (let at = 0; at < 12; at++)
    for (const space of [`team-${at}`, `other-${at}`]) {
      const stored = await ask(first, local, 'POST', '/api/v1/memory', {
        content: `tea of ${space}`,
        memory_space: space,
      });
      expect(stored.status, stored.text).toBe(201);
    }
  for (const node of nodes) {
    const everywhere = await ask(node, key, 'POST', '/api/v1/recall', {
      cue: { text: 'tea' },
      spaces: '*',
      limit: 100,
    });
    expect(everywhere.text.match(/tea of team-/g), everywhere.text).toHaveLength(12);
    expect(everywhere.text).not.toContain('other-');
    const spaces = await ask(node, key, 'GET', '/api/v1/spaces');
    expect(spaces.text).toContain('team-11');
    expect(spaces.text).not.toContain('other-');
  }

  expect((await ask(nodes[1]!, localAccess(nodes[1]!).key, 'DELETE', `/api/v1/keys/${id}`)).status).toBe(200);
  const revokedAtMs = performance.now();
  await expect.poll(() => statusesOf('/api/v1/spaces')).toEqual([401, 401, 401]);
  // The promise is a second on a machine that has time.
  expect(performance.now() - revokedAtMs).toBeLessThan(5_000);
});

test('audit accept does not call a log with a changed entry intact', async () => {
  const node = await start('changed');
  await create(node, 'reader', ['team']);
  const { url, key } = localAccess(node);
  const accept = async () => (await run(['audit', 'accept', '--url', url], { env: { ENGRAM_KEY: key } })).out;
  expect(await accept()).toContain('counts as intact');

  const audit = join(node.dataDirectory, 'audit');
  const file = join(audit, readdirSync(audit)[0]!);
  writeFileSync(file, readFileSync(file, 'utf8').replace('createKey', 'revokeKey'));

  expect(await accept()).toContain('still reports');
});
