/** Servers of the built release 0.8.0, which today's build refuses. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ClusterProcesses, viewOf, whenSettled } from '../../harness/cluster-processes.js';
import { freePorts } from '../../harness/free-ports.js';
import { buildRelease } from '../../releases/build-release.js';
import { refusedRelease } from '../../releases/releases.js';

const patiently = { timeout: 60_000, interval: 250 };
const wayOut = 'upgrade to 0.9.0 first, or stop all nodes and start the new release on each';

test('a node of 0.8.0 is refused by name, no second cluster is founded, and a full stop upgrades with every memory', async () => {
  const released = { checkout: buildRelease(refusedRelease) };
  const directory = mkdtempSync(join(tmpdir(), 'engram-released-nodes-'));
  const cluster = new ClusterProcesses(directory);
  onTestFinished(async () => {
    await cluster.close();
    rmSync(directory, { recursive: true, force: true });
  });
  const ports = await freePorts(4);
  const start = (at, from, founders = 3) =>
    cluster.start({
      name: `n${at + 1}`,
      swimPort: ports[at],
      from,
      environment: {
        ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${founders}`,
        ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '8',
        ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: ports
          .slice(0, 3)
          .map((port) => `127.0.0.1:${port}`)
          .join(','),
      },
    });
  const ask = (node, path) => fetch(node.url + path).then((response) => response.text());
  const written = [];
  async function post(node, id) {
    const body = JSON.stringify({ id, content: `memory ${id}`, memory_space: id });
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${node.url}/api/v1/memory`, { method: 'POST', body, headers });
    return response.ok ? 'stored' : response.text();
  }
  async function write(node) {
    for (let count = 0; count < 12; count++) {
      const id = `note-${written.length}`;
      await expect.poll(() => post(node, id), patiently).toBe('stored');
      written.push(id);
    }
  }

  const nodes = await Promise.all([0, 1, 2].map((at) => start(at, released)));
  await whenSettled(nodes);
  const { cluster_id: clusterId } = await viewOf(nodes[0]);
  await write(nodes[0]);

  // A rolling upgrade stops at its first node. The other one has an empty disk, and may found a cluster alone.
  await nodes[0].kill('SIGTERM');
  const [upgraded, empty] = await Promise.all([start(0, 'build'), start(3, 'build', 1)]);
  for (const node of [upgraded, empty]) {
    for (const name of ['n2', 'n3'])
      await expect.poll(() => ask(node, '/readyz'), patiently).toContain(`${name} runs 0.8.0`);
    expect(await ask(node, '/health')).toContain(wayOut);
    expect(node.output()).toMatch(new RegExp(`n2 runs 0.8.0.*${wayOut}`));
  }
  await write(nodes[1]);
  expect([undefined, clusterId]).toContain((await viewOf(empty)).cluster_id);

  await Promise.all([upgraded, empty, nodes[1], nodes[2]].map((node) => node.kill('SIGTERM')));
  const restarted = await Promise.all([0, 1, 2].map((at) => start(at, 'build')));
  await whenSettled(restarted);

  // An old node that joins now gets no replica.
  rmSync(empty.dataDirectory, { recursive: true });
  const late = await start(3, released);
  await expect.poll(() => ask(restarted[0], '/health'), patiently).toContain('n4 runs 0.8.0');
  await expect.poll(late.output, patiently).toContain(wayOut);
  await write(restarted[0]);
  for (const node of restarted) {
    expect((await viewOf(node)).cluster_id).toBe(clusterId);
    for (const id of written)
      await expect.poll(() => ask(node, `/api/v1/memory/${id}?space=${id}`), patiently).toContain(`memory ${id}`);
  }
  expect(await ask(restarted[0], '/api/v1/cluster/partitions')).not.toContain('"n4"');
}, 180_000);
