import { expect, test } from 'vitest';
import { Cluster } from '../../../src/testing/simulate-cluster.js';

const tuning = { log: { shortBytes: 8_192, layOutBytes: 0 }, backlogBytesMax: 8_192, replication: { ringEntries: 4 } };

async function formed(nodes: number) {
  const options = { seed: 1, nodes, node: { policies: { partitions: 1 } }, stateMachine: () => undefined };
  const cluster = new Cluster(options, tuning);
  const ready = () => cluster.run(20_000, () => cluster.nodes.every(({ isReady }) => isReady));
  await ready();
  const on = (machine, work) => cluster.settle(machine.within((node) => work(node.store())));
  /** Writes 200 kB. */
  const write = (machine, keys = 1) =>
    on(machine, async (store) => {
      for (let at = 1; at <= 100; at++) await store.set(`${at % keys}`, `${at}`.padEnd(2_000));
    });
  return { cluster, ready, on, write };
}

const logBytesOf = ({ disk }): number =>
  [...disk.contents()].reduce((sum, [path, { length }]) => sum + (path.startsWith('/data/wal/') ? length : 0), 0);

test.each([1, 3])(
  'the logs of %i nodes stay short under writes to one key, which outlasts a power cut',
  async (nodes) => {
    const { cluster, ready, on, write } = await formed(nodes);

    await write(cluster.nodes[0]);
    for (const machine of cluster.nodes) machine.kill('power');

    expect(Math.max(...cluster.nodes.map(logBytesOf))).toBeLessThan(60_000);
    for (const machine of cluster.nodes) machine.restart();
    await ready();
    expect(Number(await on(cluster.nodes[0], (store) => store.get('0')))).toBe(100);
  },
);

test('replicas keep as much log as they have data', async () => {
  const { cluster, write } = await formed(3);

  await write(cluster.nodes[0], 50);
  await write(cluster.nodes[0], 50);

  for (const bytes of cluster.nodes.map(logBytesOf)) expect(bytes).toSatisfy(() => bytes > 100_000 && bytes < 300_000);
});

test.each(['follower', 'primary'])(
  'a %s that was away for a minute needs no snapshot, and the logs shrink again',
  async (role) => {
    const { cluster, ready, write } = await formed(3);
    await write(cluster.nodes[0]);
    const away = cluster.nodes.find((each) => (each === cluster.primaryOf('0')) === (role === 'primary'));
    const others = cluster.nodes.filter((each) => each !== away);

    away.kill();
    await write(others[0]);
    await cluster.run(60_000);
    away.restart();
    await ready();
    await cluster.run(11_000);

    expect(away.node.replica('0')).toMatchObject({ isReplica: true, entriesMissing: 0 });
    expect(others.map(({ node }) => node.driver.core.replicas.counters().snapshotsSent)).toEqual([0, 0]);
    expect(Math.max(...others.map(logBytesOf))).toBeLessThan(60_000);
  },
);
