/** It allows no timeout, so it runs while no other cluster competes for the CPU: `npm test -- ready`. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { clusterKey } from '../harness/cluster-processes.js';
import { EtcdMembers } from '../harness/etcd-members.js';
import { missing } from '../harness/local-servers.js';
import { ReplicatedSpace } from '../harness/replicated-space.js';

test('a cluster on etcd refuses no write while the removal of a key closes all its connections', async ({ skip }) => {
  const etcdMissing = missing('etcd');
  skip(etcdMissing !== undefined, etcdMissing);
  const home = mkdtempSync(join(tmpdir(), 'engram-keys-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  const writeKeys = (...keys: readonly Buffer[]): void =>
    writeFileSync(join(home, 'keys'), keys.map((key) => key.toString('base64')).join('\n'), { mode: 0o600 });
  const firstKey = Buffer.alloc(32, 9);
  writeKeys(firstKey, clusterKey);
  const etcd = await EtcdMembers.start();
  onTestFinished(() => etcd.close());
  const cluster = await ReplicatedSpace.start('rotation-0', {
    environment: {
      ENGRAM_CLUSTER_COORDINATOR: 'etcd',
      ENGRAM_CLUSTER_COORDINATION_ENDPOINTS: etcd.endpoints.join(','),
      ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '16',
      ENGRAM_CLUSTER_SWIM_KEYS: '',
      ENGRAM_CLUSTER_SWIM_KEYS_FILE: join(home, 'keys'),
    },
  });
  onTestFinished(() => cluster.close());
  await cluster.settle();

  let step: string | undefined = 'start';
  const refusals: unknown[] = [];
  const writing = cluster.nodes.map(async (node) => {
    for (let count = 0; step !== undefined; count += 1) {
      const memory = { content: `${node.name} ${count}`, memory_space: `rotation-${count % 8}` };
      const response = await cluster.ask(node, 'POST', '/api/v1/memory?ack=quorum', memory);
      if (response.status !== 201) refusals.push({ step, count, ...response });
      await pause(20);
    }
  });
  const reloads = (): number[] =>
    cluster.nodes.map(({ process }) => process.output().split('the new keys of the cluster are in use').length - 1);
  try {
    for (const [name, keys] of Object.entries({ use: [clusterKey, firstKey], remove: [clusterKey] })) {
      const next = reloads().map((count) => count + 1);
      step = name;
      writeKeys(...keys);
      await expect.poll(reloads, { timeout: 60_000 }).toEqual(next);
    }
    // The old connections have ended by then, and a lease that was not renewed has run out.
    await pause(6_000);
  } finally {
    step = undefined;
    await Promise.all(writing);
  }
  expect(refusals).toEqual([]);
});
