import { expect, test } from 'vitest';
import { PageViews } from '../../../test/page-views.js';
import { simulateCluster, type SimulatedCluster } from '../../testing/index.js';

const start = (seed: number): Promise<SimulatedCluster<PageViews>> =>
  simulateCluster({ seed, stateMachine: () => new PageViews() });

test('of many nodes that want a lock at once, one gets it, and all know which', async () => {
  const cluster = await start(1);
  const owners = await cluster.settle(
    Promise.all(
      cluster.nodes.map(({ node, id }) => node!.value<string>('nightly-job').change((present) => present ?? id)),
    ),
  );
  expect(new Set(owners).size).toBe(1);
  for (const { node } of cluster.nodes) expect(await cluster.settle(node!.value('nightly-job').read())).toBe(owners[0]);
});

test('a value that becomes undefined is removed', async () => {
  const cluster = await start(2);
  const [one, two] = cluster.nodes.map(({ node }) => node!.value<{ rate: number }>('settings'));
  expect(await cluster.settle(one!.read())).toBeUndefined();
  await cluster.settle(one!.change(() => ({ rate: 5 })));
  expect(await cluster.settle(two!.change((present) => ({ rate: present!.rate + 1 })))).toEqual({ rate: 6 });
  await cluster.settle(one!.change(() => undefined));
  expect(await cluster.settle(two!.read())).toBeUndefined();
});

test('of increments under kills and partitions, each acknowledged one counts once', async () => {
  const cluster = await start(3);
  const [first, second, third] = cluster.nodes as [
    (typeof cluster.nodes)[0],
    (typeof cluster.nodes)[0],
    (typeof cluster.nodes)[0],
  ];
  const endsAtMs = cluster.nowMs + 20_000;
  const counts = { done: 0, unknown: 0 };
  const increment = async (index: number): Promise<void> => {
    while (cluster.nowMs < endsAtMs) {
      await cluster.sleep(150);
      const { node } = cluster.nodes[index]!;
      await node
        ?.value<number>('count')
        .change((present = 0) => present + 1)
        .then(
          () => (counts.done += 1),
          () => (counts.unknown += 1),
        );
    }
  };
  for (const index of [0, 1, 2]) void increment(index);
  await cluster.run(3_000);
  first.kill('power');
  await cluster.run(4_000);
  first.restart();
  // The client of the killed process hears no more, and its last change may have been made.
  counts.unknown += 1;
  void increment(0);
  await cluster.run(4_000);
  cluster.partition([second], [first, third]);
  await cluster.run(4_000);
  cluster.heal();
  await cluster.run(10_000);
  const total = await cluster.settle(third.node!.value<number>('count').read());
  expect(counts.done).toBeGreaterThan(30);
  expect(total).toBeGreaterThanOrEqual(counts.done);
  expect(total).toBeLessThanOrEqual(counts.done + counts.unknown);
});

test('one lock per task is possible, for hundreds of tasks', async () => {
  const cluster = await start(8);
  const { node, id } = cluster.nodes[0]!;
  for (let task = 0; task < 200; task++)
    await cluster.settle(node!.value<string>(`task-${task}`).change((owner) => owner ?? id));
  expect(await cluster.settle(cluster.nodes[1]!.node!.value('task-199').read())).toBe(id);
});

test('a change that takes time is refused, and the value stays', async () => {
  const cluster = await start(9);
  const value = cluster.nodes[0]!.node!.value<unknown>('lock');
  await cluster.settle(value.change(() => 'mine'));
  await expect(cluster.settle(value.change(async () => 'yours'))).rejects.toThrow('not a promise');
  expect(await cluster.settle(value.read())).toBe('mine');
});

test('a closed node refuses reads and changes, also those in progress', async () => {
  const cluster = await start(10);
  const [first, ...others] = cluster.nodes;
  const { node } = first!;
  cluster.partition([first!], others);
  const pending = Promise.allSettled([node!.value('lock').change(() => 'mine'), node!.value('lock').read()]);
  await cluster.settle(node!.close());
  for (const outcome of await cluster.settle(pending))
    expect(outcome).toMatchObject({ status: 'rejected', reason: { code: 'shutting_down' } });
  await expect(node!.value('lock').read()).rejects.toMatchObject({ code: 'shutting_down' });
  await expect(node!.ready()).rejects.toMatchObject({ code: 'shutting_down' });
  await node!.leave();
});

test('names and values that are too long are refused', async () => {
  const cluster = await start(7);
  const { node } = cluster.nodes[0]!;
  expect(() => node!.value('')).toThrow('1 to 256 bytes');
  await expect(cluster.settle(node!.value('note').change(() => 'x'.repeat(2_000)))).rejects.toMatchObject({
    code: 'payload_too_large',
  });
});
