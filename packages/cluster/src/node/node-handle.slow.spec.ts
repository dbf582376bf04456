import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, test } from 'vitest';
import { Account, decodeBalance, encodeBalance } from '../../test/account.js';
import { simulateCluster } from '../testing/index.js';

async function start(seed: number) {
  const node = { policies: { partitions: 1 } };
  const cluster = await simulateCluster({ seed, node, stateMachine: () => new Account(), transcriptLines: 0 });
  await cluster.run(3_000);
  type Node = (typeof cluster.nodes)[number];
  return { cluster, nodes: cluster.nodes as [Node, Node, Node] };
}

test('a primary that is cut off answers no read, and the others read the latest write', async () => {
  const { cluster, nodes } = await start(1);
  const primary = cluster.primaryOf('account')!;
  const others = nodes.filter((node) => node !== primary);
  cluster.partition([primary], others);
  const stale = primary.read('account', { timeoutMs: 8_000 }).catch((error) => error);
  await cluster.settle(others[0]!.append('account', encodeBalance(1, 29)));
  expect(decodeBalance(await cluster.settle(others[1]!.read('account')))).toEqual([1, 29]);
  expect((await cluster.settle(stale)).code).toMatch(/unavailable|deadline_exceeded/);
});

test('a lock outlasts a stall within its lease, and a crash delays the next holder by the lease', async () => {
  const { cluster, nodes } = await start(2);
  const [first, second] = nodes;
  const held = first.lock('one', () => cluster.sleep(12_000).then(() => cluster.nowMs), { leaseMs: 5_000 });
  await cluster.run(300);
  const next = second.lock('one', () => cluster.nowMs);
  await cluster.run(300);
  first.pause(4_000);
  expect(await cluster.settle(held)).toBeLessThan(await cluster.settle(next));

  void first.lock('one', () => cluster.sleep(60_000), { leaseMs: 5_000 });
  await cluster.run(1_000);
  first.kill();
  const killedAtMs = cluster.nowMs;
  const waitedMs = await cluster.settle(second.lock('one', () => cluster.nowMs - killedAtMs));
  expect(waitedMs).toBeGreaterThan(5_000);
  expect(waitedMs).toBeLessThan(8_000);
});

test('tryLock runs only while a name is free, and leaderOf names the holder, also for a name of 256 bytes', async () => {
  const { cluster, nodes } = await start(4);
  const [first, second] = nodes;
  const name = 'é'.repeat(128);
  const attempt = (node: typeof first, of = name) => cluster.settle(node.tryLock(of, () => 'ran'));
  const leader = () => cluster.settle(second.node!.leaderOf(name));
  expect(await leader()).toBeUndefined();
  const held = first.lock(name, ({ token }) => cluster.sleep(2_000).then(() => token));
  await cluster.run(300);
  expect([await attempt(first), await attempt(second)]).toEqual([{ acquired: false }, { acquired: false }]);
  expect(await attempt(second, `${name.slice(1)}x`)).toEqual({ acquired: true, result: 'ran' });
  expect(await leader()).toEqual({ node: first.id, token: await cluster.settle(held) });
  for (const node of [second, first, first, second]) expect((await attempt(node)).acquired).toBe(true);
});

test('a watch gets the value and its changes until it ends, and each function runs in the context of its call', async () => {
  const { cluster, nodes } = await start(5);
  const tenant = new AsyncLocalStorage<string>();
  const seen: unknown[] = [];
  const [mine, theirs] = nodes.map(({ node }) => node!.value<number>('r'.repeat(256)));
  const stop = tenant.run('a', () => mine!.watch((value) => seen.push([tenant.getStore(), value])));
  for (const value of [1, 2, undefined, 3]) {
    if (value === 3) stop();
    await cluster.settle(theirs!.change(() => value));
    await cluster.run(500);
  }
  expect(seen).toEqual([undefined, 1, 2, undefined].map((value) => ['a', value]));
  const locks = ['a', 'b', 'c'].map((name) => tenant.run(name, () => nodes[0].lock('one', () => tenant.getStore())));
  expect(await cluster.settle(Promise.all(locks))).toEqual(['a', 'b', 'c']);
  tenant.disable();
});
