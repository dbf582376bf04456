/** Whatever waits takes a signal. Each call below would wait for seconds, because its cluster has no majority. */
import { beforeAll, describe, expect, test } from 'vitest';
import { formed } from './payload-cluster.js';
import { Directory, key, peers, Processes } from './open/processes.js';

const reason = new Error('no longer needed');

/** Aborts a call after 20 ms, and expects it to end at once. */
async function expectAborted(world, call, controller = new AbortController()) {
  const ended = call(controller.signal).catch((error) => error);
  await world.run(20);
  controller.abort(reason);
  expect(await world.settle(ended, 20)).toBe(reason);
}

describe('a node of startClusterNode', () => {
  let cluster;
  beforeAll(async () => {
    ({ cluster } = await formed());
    for (const machine of cluster.nodes.slice(1)) machine.kill();
  });

  test.each(
    Object.entries({
      append: (node, signal) => node.append('key', Buffer.of(1), { signal }),
      read: (node, signal) => node.read('key', { signal }),
      waitFor: (node, signal) => node.waitFor({ partition: 0, epoch: 99, seq: 99 }, { signal }),
      'a replica of shards': (node, signal) => {
        const { replicas, machines } = node.shards()[0];
        return replicas[machines.indexOf(node.id)]('', { limit: 1, deadlineMs: 9_000, signal });
      },
      'value.read': (node, signal) => node.value('rate').read({ signal }),
      'value.change': (node, signal) => node.value('rate').change(() => 1, { signal }),
      leaderOf: (node, signal) => node.leaderOf('job', { signal }),
      recover: (node, signal) => node.recover({ dryRun: true, signal }),
      leave: (node, signal) => node.leave({ permanent: true, signal }),
    }),
  )('ends the wait of %s', (_name, call) =>
    expectAborted(cluster, (signal) => cluster.nodes[0].within((node) => call(node, signal))),
  );

  test('does not finalize an upgrade if the signal has aborted', async () => {
    const finalized = cluster.nodes[0].within((node) => node.finalizeUpgrade({ signal: AbortSignal.abort(reason) }));
    await expect(cluster.settle(finalized, 20)).rejects.toBe(reason);
  });
});

test.each(
  Object.entries({
    get: (cluster, signal) => cluster.store().get('key', { signal }),
    set: (cluster, signal) => cluster.store().set('key', 1, { signal }),
    delete: (cluster, signal) => cluster.store().delete('key', { signal }),
    increment: (cluster, signal) => cluster.store().increment('key', 1, { signal }),
    update: (cluster, signal) => cluster.store().update('key', () => 1, { signal }),
    scan: (cluster, signal) => cluster.store().scan('', { signal }).next(),
    publish: (cluster, signal) => cluster.publish('news', 'text', { signal }),
    subscribe: (cluster, signal) => cluster.subscribe('news', () => undefined, { signal }),
    health: (cluster, signal) => cluster.health({ signal }),
  }),
)('a client of openCluster ends the wait of %s', async (_name, call) => {
  const world = new Processes(1, 0);
  const client = world.add({ options: { peers, key } });
  await world.run(400);
  await expectAborted(world, (signal) => call(client.cluster, signal));
});

test('the option signal of openCluster ends the wait for a cluster that has not been ready', async () => {
  const world = new Processes(1, 0);
  const controller = new AbortController();
  const client = world.add({ options: { peers, key, signal: controller.signal } });
  await world.run(400);
  await expectAborted(world, () => client.cluster.ready(), controller);
});

test('the option signal of openCluster has no effect once the cluster has been ready', async () => {
  const world = new Processes(1, 0);
  const controller = new AbortController();
  const { signal } = controller;
  const holder = world.add({ directory: new Directory('a'), options: { partitions: 1, signal } });
  await world.ready();
  controller.abort(reason);
  await expect(world.settle(holder.cluster.ready())).resolves.toBeUndefined();
});

test('a write whose signal has aborted is not made', async () => {
  const world = new Processes(1, 0);
  const holder = world.add({ directory: new Directory('a'), options: { partitions: 1 } });
  await world.ready();
  const store = holder.cluster.store();
  await expect(world.settle(store.set('key', 1, { signal: AbortSignal.abort(reason) }))).rejects.toBe(reason);
  expect(await world.settle(store.get('key'))).toBeUndefined();
});
