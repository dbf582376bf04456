/** Real nodes on loopback: how they find each other, form one cluster, and stay separate from another one. */
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Random } from '@engram/kernel';
import { request } from 'undici';
import { describe, test, type TestContext } from 'vitest';
import { nightly } from '../../testing/test-tier.js';
import {
  ClusterProcesses,
  joinedWith,
  viewOf,
  whenAll,
  type ClusterNodeProcess,
} from '../harness/cluster-processes.js';
import { peerSourceKinds } from '../harness/peer-sources.js';
import { freePorts } from '../harness/free-ports.js';

const engram = resolve(import.meta.dirname, '../../../apps/server/bin/engram.js');
const expectThree = { ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '3' };
/** Sources are queried as often as allowed, so that a failed source is noticed within the test. */
const often = {
  ENGRAM_CLUSTER_DISCOVERY_DNS_REFRESH_MS: '1000',
  ENGRAM_CLUSTER_DISCOVERY_DNS_TIMEOUT_MS: '500',
  ENGRAM_CLUSTER_DISCOVERY_ETCD_REFRESH_MS: '1000',
  ENGRAM_CLUSTER_DISCOVERY_ETCD_TIMEOUT_MS: '500',
};

/** Creates the nodes of one test. They end with the test. */
function processes({ onTestFinished }: TestContext): ClusterProcesses {
  const cluster = new ClusterProcesses(mkdtempSync(join(tmpdir(), 'engram-discovery-')));
  onTestFinished(async () => {
    await cluster.close();
    rmSync(cluster.directory, { recursive: true, force: true });
  });
  return cluster;
}

const seeds = (...ports: readonly number[]): Record<string, string> => ({
  ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: ports.map((port) => `127.0.0.1:${port}`).join(','),
});

interface Done {
  readonly status: number | null;
  readonly output: string;
}

/** Runs the command line to its end, without blocking this process. */
function cli(argv: readonly string[], environment: Readonly<Record<string, string>> = {}): Promise<Done> {
  const child = spawn(process.execPath, [engram, ...argv], {
    env: { ...process.env, ...environment },
    timeout: 60_000,
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text: Buffer) => (output += text.toString()));
  return new Promise((settle) => child.once('close', (status) => settle({ status, output })));
}

async function ask(
  { url }: ClusterNodeProcess,
  path: string,
  body?: object,
): Promise<{ readonly status: number; readonly body: unknown }> {
  const { statusCode, body: answer } = await request(
    `${url}${path}`,
    body === undefined
      ? {}
      : { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) },
  );
  return { status: statusCode, body: await answer.json() };
}

/** Reads the events of a node since its start until `event` occurs. Rejects if the stream ends before that. */
async function happened(node: ClusterNodeProcess, event: string): Promise<boolean> {
  const { members } = (await ask(node, '/api/v1/cluster/members')).body as { members: { epoch: number }[] };
  const { body } = await request(`${node.url}/api/v1/cluster/events`, {
    headers: { 'last-event-id': `${members[0]!.epoch}-0` },
    bodyTimeout: 10_000,
  });
  let text = '';
  for await (const part of body) if ((text += String(part)).includes(`event: ${event}\n`)) return true;
  return false;
}

function keptId({ dataDirectory }: ClusterNodeProcess): string | undefined {
  try {
    return (JSON.parse(readFileSync(join(dataDirectory, 'cluster.json'), 'utf8')) as { cluster_id?: string })
      .cluster_id;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

describe.concurrent('a cluster', () => {
  test('is bootstrapped by `engram cluster init` on one of three nodes, once; before that, none of them accepts a write', async (context) => {
    const { expect } = context;
    const cluster = processes(context);
    const ports = await freePorts(3);
    const nodes = await Promise.all(
      ports.map((swimPort, at) => cluster.start({ name: `engram-${at + 1}`, swimPort, environment: seeds(ports[0]!) })),
    );
    await whenAll(
      nodes,
      ({ state, alive_nodes, waiting_for = '' }) =>
        state === 'forming' && alive_nodes === 3 && waiting_for.includes('engram cluster init'),
    );
    for (const node of nodes)
      expect(await ask(node, '/api/v1/memory', { content: 'too early' })).toMatchObject({
        status: 503,
        body: { error: { code: 'not_ready' } },
      });

    const [first, second] = nodes as [ClusterNodeProcess, ClusterNodeProcess];
    expect(await cli(['cluster', 'init', '--url', first.url])).toMatchObject({
      status: 0,
      output: expect.stringContaining('formed cluster process-test') as string,
    });
    const [view] = await whenAll(nodes, joinedWith(3));
    expect(new Set((await Promise.all(nodes.map(viewOf))).map(({ cluster_id }) => cluster_id)).size).toBe(1);
    // A node belongs to the cluster first, and learns the assignment of partitions a moment later.
    for (const node of nodes)
      await expect
        .poll(async () => (await ask(node, '/api/v1/memory', { content: 'now' })).status, { timeout: 60_000 })
        .toBe(201);
    expect(await cli(['cluster', 'init', '--url', second.url])).toMatchObject({
      status: 0,
      output: expect.stringMatching(
        new RegExp(`belongs to cluster process-test \\(${view!.cluster_id}\\) already`),
      ) as string,
    });
    await expect.poll(() => ask(second, '/api/v1/system/status')).toMatchObject({ body: { status: 'healthy' } });
    await expect
      .poll(() => cli(['status', '--url', second.url]), { interval: 1_000 })
      .toMatchObject({ status: 0, output: expect.stringContaining('alive: 2') as string });

    // The data of a node belongs to that cluster permanently.
    await cluster.close();
    const renamed = await cli(
      [
        'start',
        '--data-dir',
        second.dataDirectory,
        '--cluster-mode',
        'distributed',
        '--http-port',
        '0',
        '--grpc-port',
        '0',
        '--swim-port',
        '0',
      ],
      { ENGRAM_CLUSTER_NAME: 'another' },
    );
    expect(renamed.status).toBe(1);
    expect(renamed.output).toContain(
      `cluster.name is another, but this node belongs to cluster process-test (${view!.cluster_id})`,
    );
  });

  test('refuses another cluster of the same name, and both report that in the log and as an event', async (context) => {
    const { expect } = context;
    const cluster = processes(context);
    const ports = await freePorts(2);
    const start = (at: number, environment = {}): Promise<ClusterNodeProcess> =>
      cluster.start({ name: `engram-${at + 1}`, swimPort: ports[at]!, environment });
    const apart = await Promise.all([start(0), start(1)]);
    for (const node of apart)
      expect(await ask(node, '/cluster/initialize', {})).toMatchObject({ status: 200, body: { created: true } });
    const ids = (await Promise.all(apart.map(viewOf))).map(({ cluster_id }) => cluster_id);
    expect(new Set(ids).size).toBe(2);

    await apart[1]!.kill('SIGTERM');
    const pointed = [apart[0]!, await start(1, seeds(ports[0]!))];
    for (const node of pointed) {
      await expect
        .poll(() => node.output(), { timeout: 60_000 })
        .toContain('belongs to another cluster that is also called process-test');
      expect(await happened(node, 'foreign-cluster')).toBe(true);
    }
    expect(
      (await Promise.all(pointed.map(viewOf))).map(({ cluster_id, alive_nodes }) => [cluster_id, alive_nodes]),
    ).toEqual(ids.map((id) => [id, 1]));
  });

  test('is never bootstrapped by a node that finds no other: it waits, refuses writes, and names the reason', async (context) => {
    const { expect } = context;
    const cluster = processes(context);
    const [swimPort, nobody] = (await freePorts(2)) as [number, number];
    const node = await cluster.start({
      name: 'engram-1',
      swimPort,
      environment: { ...expectThree, ...seeds(nobody), ENGRAM_CLUSTER_JOIN_TIMEOUT_MS: '500' },
    });
    await expect.poll(() => node.output(), { timeout: 60_000 }).toContain('this node belongs to no cluster yet');
    // Longer than the time after which nodes that have met propose an id themselves.
    await pause(11_000);
    expect(await viewOf(node)).toMatchObject({
      state: 'forming',
      waiting_for: expect.stringMatching(
        /^waiting for 2 more of the 3 nodes that are expected\. Discovery names 1 address, and none responds/,
      ) as string,
    });
    expect(await ask(node, '/api/v1/memory', { content: 'too early' })).toMatchObject({
      status: 503,
      body: {
        error: {
          code: 'not_ready',
          message: expect.stringContaining('waiting for 2 more of the 3') as string,
          hint: expect.stringContaining('/readyz') as string,
        },
      },
    });
    expect((await ask(node, '/readyz')).status).toBe(503);
    expect((await cli(['status', '--url', node.url])).status).toBe(3);
    expect(keptId(node)).toBeUndefined();
  });

  test.for([2, ...nightly(3)])(
    'has one id even if any of its nodes are killed at any time while it forms (seed %i)',
    async (seed, context) => {
      const { expect } = context;
      const random = Random.fromSeed(`killed while forming ${seed}`);
      const cluster = processes(context);
      const ports = await freePorts(3);
      const start = (at: number): Promise<ClusterNodeProcess> =>
        cluster.start({
          name: `engram-${at + 1}`,
          swimPort: ports[at]!,
          environment: { ...expectThree, ...seeds(...ports) },
        });
      const nodes = await Promise.all([start(0), start(1)]);
      await whenAll(nodes, ({ waiting_for = '' }) => waiting_for.startsWith('waiting for 1 more'));
      nodes.push(await start(2));

      // The last node has started, so the three nodes are now agreeing on an id.
      const victims = random.shuffle([0, 1, 2]).slice(0, 1 + random.below(2));
      await Promise.all(
        victims.map(async (at) => {
          await pause(random.below(300));
          await nodes[at]!.kill('SIGKILL');
        }),
      );
      const early = nodes.map(keptId).filter((id) => id !== undefined);
      for (const at of victims) nodes[at] = await start(at);
      const late = (await whenAll(nodes, joinedWith(3), 60_000)).map(({ cluster_id }) => cluster_id);
      console.log(
        `seed ${seed}: killed ${victims.map((at) => `engram-${at + 1}`).join(' and ')} when ${early.length} of 3 belonged to a cluster`,
      );
      expect(new Set([...early, ...late]).size).toBe(1);
    },
  );
});

for (const { name, missing } of peerSourceKinds)
  if (missing !== undefined) test(`three nodes that look in ${name}`, ({ skip }) => skip(missing));

describe.concurrent.each(peerSourceKinds.filter(({ missing }) => missing === undefined))(
  'three nodes that look in $name',
  ({ name, open }) => {
    test('form one cluster, which survives the end of that source, even if a node restarts after it', async (context) => {
      const { expect } = context;
      const cluster = processes(context);
      const ports = await freePorts(3);
      const source = await open(ports);
      context.onTestFinished(() => source.server?.stop());
      const start = (at: number): Promise<ClusterNodeProcess> =>
        cluster.start({
          name: `engram-${at + 1}`,
          swimPort: ports[at]!,
          environment: { ...expectThree, ...often, ...source.environment },
        });
      const nodes = await Promise.all(ports.map((_, at) => start(at)));
      const ids = new Set((await whenAll(nodes, joinedWith(3))).map(({ cluster_id }) => cluster_id));
      expect(ids.size).toBe(1);

      // Static seeds and a multicast group have no server to stop. For them, only the restarted node proves anything.
      await source.server?.stop();
      const states = async (node: ClusterNodeProcess): Promise<string> =>
        JSON.stringify((await ask(node, '/api/v1/cluster/discovery/health')).body);
      if (source.server)
        for (const node of nodes)
          await expect.poll(() => states(node), { timeout: 60_000 }).toContain(`"source":"${name}","state":"failing"`);
      await whenAll(nodes, joinedWith(3));

      await nodes[2]!.kill('SIGKILL');
      nodes[2] = await start(2);
      const views = await whenAll(nodes, joinedWith(3), 60_000);
      expect(new Set([...ids, ...views.map(({ cluster_id }) => cluster_id)]).size).toBe(1);
    });
  },
);
