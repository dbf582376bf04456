/** Two of three real servers are taken for lost, and are not. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { ClusterProcesses, replicationOf, type ClusterNodeProcess } from '../../harness/cluster-processes.js';
import { freePorts } from '../../harness/free-ports.js';
import { engramCommand } from '../../harness/server-process.js';

const patiently = { timeout: 120_000, interval: 200 };
const readiness = async ({ url }: ClusterNodeProcess): Promise<number> => (await fetch(`${url}/readyz`)).status;
const store = async ({ url }: ClusterNodeProcess): Promise<number> =>
  (
    await fetch(`${url}/api/v1/memory`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{"content":"tea"}',
    })
  ).status;

test('a majority is not given up while it runs, and stops for good when it returns', { timeout: 600_000 }, async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-returns-'));
  const [cluster, ports] = [new ClusterProcesses(directory, 'build'), await freePorts(9)];
  onTestFinished(() => cluster.close().then(() => rmSync(directory, { recursive: true, force: true })));
  const start = (at: number): Promise<ClusterNodeProcess> =>
    cluster.start({
      name: `n${at}`,
      swimPort: ports[at]!,
      ports: { http: ports[3 + at]!, grpc: ports[6 + at]! },
      environment: {
        ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '3',
        ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '4',
        ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: ports
          .slice(0, 3)
          .map((port) => `127.0.0.1:${port}`)
          .join(),
      },
    });
  const recover = (line: string): Promise<string> =>
    promisify(execFile)(process.execPath, [...engramCommand('build'), 'cluster', 'recover', ...line.split(' ')], {
      cwd: directory,
    })
      .catch((error) => error)
      .then(({ stdout, stderr }) => stdout + stderr);
  const kill = (nodes: readonly ClusterNodeProcess[]) => Promise.all(nodes.map((node) => node.kill('SIGKILL')));

  const nodes = await Promise.all([0, 1, 2].map(start));
  for (const node of nodes) {
    await expect.poll(async () => (await replicationOf(node)).voters, patiently).toHaveLength(3);
    await expect.poll(() => readiness(node), patiently).toBe(200);
  }
  await nodes[0]!.kill('SIGTERM');
  expect(await recover('survey -d n0 -o survey')).toContain('n0 of cluster');
  await expect.poll(() => readiness(nodes[1]!), patiently).toBe(200);
  expect(await recover('plan survey -o plan')).toContain('nodes that run and have a majority');

  await kill(nodes.slice(1));
  expect(await recover('plan survey -o plan')).toContain('gone: n1, n2');
  expect(await recover('apply plan -d n0 --confirm process-test')).toContain('belongs to the new cluster');
  const [survivor, ...lost] = await Promise.all([0, 1, 2].map(start));
  for (const node of lost) {
    await expect.poll(node.output, patiently).toContain('recovered without it');
    expect(await store(node)).toBeGreaterThanOrEqual(500);
  }
  await expect.poll(() => store(survivor!), patiently).toBe(201);

  await kill([survivor!, ...lost]);
  await expect(start(1)).rejects.toThrow('recovered without it');

  for (const name of ['n0', 'n1']) expect(await recover(`undo -d ${name}`)).toContain('former cluster again');
  const [, back] = await Promise.all([0, 1].map(start));
  await expect.poll(() => store(back!), patiently).toBe(201);
});
