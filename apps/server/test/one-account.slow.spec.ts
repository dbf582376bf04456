/** Readiness, health, the command, gRPC and the metrics of real servers show the same, and calls meet what they say. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { resolveConfig } from '@engram/cli/config';
import { run } from '@engram/cli/test/fake-cli';
import { Engine } from '@engram/engine/internal/node';
import { ClusterDefinition } from '@engram/rpc/internal/node';
import { Client, credentials } from '@grpc/grpc-js';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startServer, type RunningServer } from '../src/server.js';
import { ask, create } from './access-fixtures.js';

vi.setConfig({ testTimeout: 180_000, expect: { poll: { timeout: 60_000, interval: 250 } } });

async function start(name: string, env: Record<string, string>): Promise<RunningServer> {
  const directory = mkdtempSync(join(tmpdir(), 'engram-account-'));
  const loaded = resolveConfig({
    env: { ENGRAM_NODE_DATA_DIR: directory, ENGRAM_NODE_ID: name, ...env },
    flags: { httpPort: '0', grpcPort: '0' },
  });
  const server = await startServer(loaded, pino({ level: 'silent' }));
  onTestFinished(async () => {
    await server.close('the test is done');
    rmSync(directory, { recursive: true });
  });
  return server;
}

const inCluster = {
  ENGRAM_CLUSTER_ENABLED: 'true',
  ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '3',
  ENGRAM_CLUSTER_SWIM_BIND: '127.0.0.1:0',
  ENGRAM_CLUSTER_SWIM_PRESET: 'fast',
  ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '4',
};

const engram = (server: RunningServer, ...argv: string[]) =>
  run(argv, { env: { ENGRAM_URL: `http://${server.httpAddress}` } });

function healthOverGrpc({ grpcAddress }: RunningServer) {
  const { requestType, responseType } = ClusterDefinition.methods.getClusterHealth;
  const client = new Client(grpcAddress, credentials.createInsecure());
  const encode = () => Buffer.from(requestType.encode({}).finish());
  return new Promise((resolve, reject) =>
    client.makeUnaryRequest('/engram.v1.Cluster/GetClusterHealth', encode, responseType.decode, {}, (error, health) =>
      error ? reject(error) : resolve(health),
    ),
  ).finally(() => client.close());
}

/** What each view says. The page prints the sentences of the cluster's health. */
async function viewsOf(server: RunningServer) {
  const get = (path: string) => ask(server, undefined, 'GET', path);
  const [cluster, node, metrics] = await Promise.all(['/cluster/health', '/health', '/metrics'].map(get));
  const command = await engram(server, 'status');
  const grpc = await healthOverGrpc(server);
  const sentences = [cluster.body.service, node.body.service].map((each) => `${each.summary} ${each.after_loss}`);
  return {
    sentences: [
      ...new Set([...sentences, `${grpc.summary} ${grpc.afterLoss}`, /^service: (.*)/m.exec(command.out)[1]]),
    ],
    clusterStatus: [...new Set([cluster.body.status, node.body.cluster.status, grpc.status])],
    status: [...new Set([node.body.status, /^engram_health\{status="(\w+)"\} 1/m.exec(metrics.text)[1]])],
    refusingSpaces: Number(/^engram_unserved_spaces\{call="writes",outcome="refused"\} (\d+)/m.exec(metrics.text)[1]),
    exitCode: command.code,
    readyz: (await get('/readyz')).status,
  };
}

const stores = (server: RunningServer) =>
  Promise.all(
    ['notes', 'orders'].map(async (space) => (await engram(server, 'store', 'a memory', '--space', space)).code === 0),
  );

test('all views agree with each other and with real calls, while three nodes stop one by one', async () => {
  const one = await start('one', inCluster);
  const seeded = { ...inCluster, ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: one.swimAddress! };
  const [two, three] = [await start('two', seeded), await start('three', seeded)];
  await expect.poll(async () => (await engram(one, 'status')).code).toBe(0);
  expect((await engram(one, 'spaces', 'set', 'orders', '--ack', 'all')).code).toBe(0);
  expect(await stores(one)).toEqual([true, true]);
  await expect
    .poll(() => viewsOf(one))
    .toEqual({
      sentences: ['Writes, gets and recalls work. After the loss of any one node, writes would fail in 1 space.'],
      clusterStatus: ['healthy'],
      status: ['healthy'],
      refusingSpaces: 0,
      exitCode: 0,
      readyz: 200,
    });

  await three.close('the test stops it');
  await expect
    .poll(() => viewsOf(one))
    .toEqual({
      sentences: [
        'Writes fail in 1 space. All other calls work. After the loss of any one node, writes and gets would fail, and recalls could be outdated.',
      ],
      clusterStatus: ['degraded'],
      status: ['degraded'],
      refusingSpaces: 1,
      exitCode: 3,
      readyz: 200,
    });
  expect((await engram(one, 'status')).out).toContain(
    'not served: writes fail in 1 space: ack=all needs 3 of 3 copies, but node three was stopped (orders)',
  );
  expect(await stores(one)).toEqual([true, false]);

  await two.close('the test stops it');
  await expect
    .poll(() => viewsOf(one))
    .toEqual({
      sentences: [expect.stringMatching(/^Writes and gets fail, and recalls may be outdated\. /)],
      clusterStatus: ['critical'],
      status: ['no_quorum'],
      // With the space `default`.
      refusingSpaces: 3,
      exitCode: 4,
      readyz: 503,
    });
  expect(await stores(one)).toEqual([false, false]);
  expect((await engram(one, 'recall', 'memory', '--space', 'notes')).out).toContain('a memory');
});

test('only a key that may see a space is told its name', async () => {
  const server = await start('keyed', { ENGRAM_SERVER_AUTH_MODE: 'keys' });
  const writer = (await create(server, 'writer', ['secret'])).key;
  const [monitor, operator] = [(await create(server, 'monitor')).key, (await create(server, 'operator')).key];
  await ask(server, writer, 'POST', '/api/v1/memory', { content: 'a memory', memory_space: 'secret' });
  // A mock, because the RAM of the test's own process cannot be filled.
  const obstacles = vi.spyOn(Engine.prototype, 'obstacles').mockReturnValue({ ram: 'its RAM is full' });
  onTestFinished(() => obstacles.mockRestore());
  for (const path of ['/health', '/cluster/health', '/api/v1/system/status']) {
    const limitsFor = async (key: string) => (await ask(server, key, 'GET', path)).body.service.limits;
    expect(await limitsFor(operator)).toMatchObject([{ spaces: 2, names: ['default', 'secret'] }]);
    expect(await limitsFor(monitor)).toMatchObject([{ spaces: 2, names: [] }]);
    expect((await ask(server, monitor, 'GET', path)).text).not.toContain('secret');
  }
});
