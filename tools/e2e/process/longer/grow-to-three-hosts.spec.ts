/** Real servers on hosts of their own, where an advertised loopback address leads to the wrong node. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { clusterEnvironment } from '../../harness/cluster-processes.js';
import { missingHosts, SeparateHosts } from '../../harness/separate-hosts.js';
import { engram } from '../../harness/servers-on-hosts.js';

const healthCheck = resolve(import.meta.dirname, '../../../ops/cluster_health_check.sh');
const polling = { timeout: 90_000, interval: 500 };
const spaces = Array.from({ length: 10 }, (_, index) => `space-${index}`);

let hosts: SeparateHosts;
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'engram-grow-'));
  hosts = new SeparateHosts(3);
});
afterEach(() => {
  hosts.remove();
  rmSync(directory, { recursive: true, force: true });
});

async function run(host: number, ...args: readonly string[]): Promise<string> {
  const [command, ...rest] = hosts.on(host);
  return (await promisify(execFile)(command, [...rest, ...args])).stdout;
}

async function ask<Answer>(host: number, path: string, ...options: readonly string[]): Promise<Answer> {
  return JSON.parse(await run(host, 'curl', '-sm20', `127.0.0.1:7432/api/v1/${path}`, ...options)) as Answer;
}

async function start(host: number, environment: Readonly<Record<string, string>> = {}): Promise<ChildProcess> {
  const [command, ...rest] = hosts.on(host);
  const flags = ['--node-id', `node-${host}`, '--data-dir', join(directory, `${host}`)];
  const server = spawn(command, [...rest, process.execPath, engram, 'start', ...flags], {
    stdio: 'ignore',
    env: { ...process.env, ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '16', ...environment },
  });
  await vi.waitFor(() => ask(host, 'system/status'), polling);
  return server;
}

async function stop(server: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  server.kill(signal);
  await once(server, 'exit');
}

/** Names no address but that of SWIM. */
function inCluster(host: number): Record<string, string> {
  return {
    ENGRAM_CLUSTER_ENABLED: 'true',
    ENGRAM_CLUSTER_SWIM_KEYS: clusterEnvironment.ENGRAM_CLUSTER_SWIM_KEYS,
    ENGRAM_CLUSTER_SWIM_BIND: `${hosts.address(host)}:7946`,
    ...(host > 1 && { ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: `${hosts.address(1)}:7946` }),
  };
}

async function storeInEachSpace(host: number, content: string): Promise<void> {
  for (const space of spaces) {
    const body = JSON.stringify({ id: content, content, memory_space: space });
    await vi.waitFor(() => ask(host, 'memory', '--fail', '-H', 'content-type: application/json', '-d', body), polling);
  }
}

const onHosts = test.skipIf(missingHosts !== undefined);
const options = { meta: { skipReason: missingHosts } };

onHosts(
  'one node with data grows to three hosts, and its memories survive the loss of that node',
  options,
  async () => {
    const alone = await start(1);
    await storeInEachSpace(1, 'alone');
    await stop(alone, 'SIGTERM');

    const first = await start(1, inCluster(1));
    await expect.poll(() => ask(1, 'cluster/initialize', '-XPOST'), polling).toHaveProperty('cluster_id');
    const onAllInterfaces = {
      ENGRAM_CLUSTER_SWIM_BIND: '0.0.0.0:7946',
      ENGRAM_CLUSTER_ADVERTISE: `${hosts.address(3)}:7946`,
    };
    await Promise.all([start(2, inCluster(2)), start(3, { ...inCluster(3), ...onAllInterfaces })]);
    await storeInEachSpace(1, 'growing');
    const healthy = {
      health: 'healthy',
      partitioned: false,
      disk_used_pct: expect.any(Number),
      memory_used_pct: expect.any(Number),
    };
    await expect.poll(() => ask(2, 'cluster/nodes'), polling).toMatchObject([healthy, healthy, healthy]);

    // The port accepts nodes from the network, and clients only from their own machine.
    const callAsClient = (from: number, host: string) =>
      run(from, 'curl', '-sm20', '--http2-prior-knowledge', `${host}:50051`);
    for (const host of [2, 3]) {
      await callAsClient(host, '127.0.0.1');
      await expect(callAsClient(1, hosts.address(host))).rejects.toThrow('Command failed');
    }

    await stop(first, 'SIGKILL');
    await storeInEachSpace(3, 'survived');
    for (const space of spaces)
      await expect
        .poll(
          async () =>
            (await ask<{ content: string }[]>(2, `memory?space=${space}`)).map(({ content }) => content).sort(),
          polling,
        )
        .toEqual(['alone', 'growing', 'survived']);
    await expect
      .poll(() => ask(2, 'cluster/partition/status'), polling)
      .toMatchObject({ is_majority: true, members: ['node-2', 'node-3'] });
    await expect(run(2, healthCheck)).rejects.toMatchObject({ stdout: expect.stringContaining('node-1: unknown') });
  },
);

onHosts('nodes that are told to serve gRPC on loopback form no cluster, and name the setting', options, async () => {
  await Promise.all(
    [1, 2].map((host) => start(host, { ...inCluster(host), ENGRAM_SERVER_GRPC_BIND: '127.0.0.1:50051' })),
  );
  const named = expect.stringContaining('server.grpc_bind');
  await expect.poll(() => ask(1, 'cluster/health'), polling).toMatchObject({ warnings: [named, named] });

  expect(await ask(1, 'cluster/initialize', '-XPOST')).toMatchObject({
    error: { code: 'precondition_failed', hint: named },
  });
  expect(await ask(1, 'cluster/health')).toMatchObject({ state: 'forming' });
});
