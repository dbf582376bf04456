import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { rateLimitStore } from '../../../src/adapters/express-rate-limit.js';
import { sessionStore } from '../../../src/adapters/express-session.js';
import { keyvStore } from '../../../src/adapters/keyv.js';
import { Directory, key, peers, Processes } from './processes.js';

const range = (length) => Array.from({ length }, (_, at) => at);

async function threeNodes(role = {}) {
  const world = new Processes(1, 0);
  const nodes = world.addNodes();
  const client = world.add({ options: { peers, key }, ...role });
  await world.ready();
  await world.run(8_000);
  await world.settle(client.cluster.store().set('a', 1));
  /** How a call ends, and after how many seconds. */
  const timed = (call, sinceMs = world.nowMs) =>
    world.settle(
      call
        .then(
          () => 'done',
          ({ code }) => code,
        )
        .then((how) => [how, (world.nowMs - sinceMs) / 1_000]),
    );
  const cutOff = (node, isOneWay = false) => {
    const others = nodes.filter((each) => each !== node).map(({ id }) => id);
    if (!isOneWay) world.world.network.block([node.id], others);
    world.world.network.block(others, [node.id]);
  };
  return { world, nodes, client, cluster: client.cluster, timed, cutOff };
}

const below = (bound) => expect.toSatisfy((value) => value < bound, `below ${bound}`);

/** One address that leads to the nodes in turn. Their own addresses refuse. */
function balancer(turn = 0) {
  const front = '10.0.0.99:7946';
  const dial = (address, connect) => connect(address === front ? peers[turn++ % 3] : '10.0.0.4:1');
  return { options: { peers: front, key }, dial };
}

const outages = [
  [3, 'process'],
  [3, 'power'],
  [2, 'process'],
  [2, 'power'],
];

test.each(outages)(
  'adapters fail at once after %i nodes have lost their %s, until they are back',
  async (count, how) => {
    const { world, nodes, cluster, timed } = await threeNodes();
    const [cache, sessions, limits] = [keyvStore(cluster), sessionStore(cluster), rateLimitStore(cluster, 'api')];
    limits.init({ windowMs: 60_000, limit: 10 });
    const page = async () => [
      await timed(cache.get('page')),
      await timed(cache.set('page', 'text')),
      await timed(promisify(sessions.get).call(sessions, 'id')),
      await timed(limits.increment('visitor')),
    ];
    for (const node of nodes.slice(-count)) node.kill(how);
    await timed(cluster.store().get('a'));
    for (const idleMs of [7_000, 70_000]) {
      await world.run(idleMs);
      expect(await page()).toEqual(Array(4).fill(['unavailable', below(0.02)]));
    }
    expect(await timed(cluster.store().get('a'))).toEqual(['unavailable', expect.closeTo(10, 0)]);
    for (const node of nodes.slice(-count)) node.restart();
    await world.run(10_000);
    expect(await page()).toEqual(Array(4).fill(['done', below(1)]));
  },
);

test.each(outages)(
  '2 000 calls wait while %i nodes have lost their %s, and each takes effect once',
  async (count, how) => {
    let dials = 0;
    const { world, nodes, cluster } = await threeNodes({ dial: (address, connect) => (dials++, connect(address)) });
    for (const node of nodes.slice(-count)) node.kill(how);
    const sums = Promise.all(
      range(2_000).map((at) => cluster.store().increment(`k${at % 1_000}`, 1, { timeoutMs: 60_000 })),
    );
    await world.run(10_000);
    dials = 0;
    await world.run(10_000);
    expect(dials).toBeLessThanOrEqual(count * 20);
    for (const node of nodes.slice(-count)) node.restart();
    expect(await world.settle(sums)).toEqual(range(2_000).map((at) => (at < 1_000 ? 1 : 2)));
  },
);

test('a takeover of 25 s fails no call of an adapter', async () => {
  const [world, directory] = [new Processes(1, 0), new Directory('a')];
  const [holder, one, other] = range(3).map(() => world.add({ directory }));
  await world.ready();
  holder.kill();
  directory.holder = other;
  const calls = [];
  for (const at of range(25)) await (calls.push(keyvStore(one.cluster).get(`${at}`)), world.run(1_000));
  directory.holder = undefined;
  expect(await world.settle(Promise.all(calls))).toHaveLength(25);
});

test.each(range(6).map((at) => [at % 3, at > 2]))(
  'behind a balancer, no call fails when node %i is cut off (one way: %s)',
  async (at, isOneWay) => {
    const { world, nodes, cluster, cutOff } = await threeNodes();
    const behind = world.add(balancer(at));
    await world.ready();
    expect(behind.cluster.metrics().connections).toBe(1);
    cutOff(nodes[at], isOneWay);
    const calls = [];
    for (const step of range(100)) {
      calls.push(behind.cluster.store().increment('sum'), keyvStore(behind.cluster).set(`${step}`, 'text'));
      await world.run(200);
    }
    await world.settle(Promise.all(calls), 1_000);
    expect(await world.settle(cluster.store().get('sum'))).toBe(100);
  },
);

test.each([
  ['directly', 0, {}],
  ['directly', 40_000, {}],
  ['through a balancer', 0, balancer()],
])('connected %s and frozen for %i ms, a client replaces what a NAT has forgotten', async (_, ms, role) => {
  const streams = [];
  const { dial = (address, connect) => connect(address) } = role;
  const { world, client, cluster, timed } = await threeNodes({
    ...role,
    dial: (...to) => streams[streams.push(dial(...to)) - 1],
  });
  await world.run(2_000);
  for (const stream of streams) stream.write = stream.emit = () => {};
  if (ms > 0) await (client.pause(ms), world.run(ms + 1));
  expect(await timed(cluster.store().increment('a'))).toEqual(['done', below(1.5)]);
  expect(await timed(Promise.all(range(20).map((at) => cluster.store().get(`${at}`))))).toEqual(['done', below(0.5)]);
  expect(await world.settle(cluster.store().get('a'))).toBe(2);
});

test('a process uses the other nodes while that of its directory is cut off', async () => {
  const { world, nodes, cutOff } = await threeNodes();
  cutOff(nodes[0]);
  await world.run(20_000);
  const second = world.add({ ...nodes[0].role });
  await world.run(400);
  expect(await world.settle(second.cluster.store().get('a'), 1_000)).toBe(1);
});

test('nodes that stall for two seconds keep their connections', async () => {
  const streams = [];
  const { world, nodes, cluster } = await threeNodes({ dial: (to, connect) => streams[streams.push(connect(to)) - 1] });
  // With jitter, the new connection may overtake the response on the old one.
  world.world.network.configure('*', '*', { loss: 0, delay: 1 });
  let closed = 0;
  for (const stream of streams) stream.on('close', () => closed++);
  for (const node of nodes) node.pause(2_000);
  await world.settle(cluster.store().get('a'));
  await world.run(5_000);
  expect([closed, cluster.metrics().connections]).toEqual([0, 3]);
});

test('health follows the loss of each node, and their return', async () => {
  const { world, nodes, cluster, cutOff } = await threeNodes();
  const after = async (ms) => (await world.run(ms), Object.values(await world.settle(cluster.health(), 2_100)));
  expect(await after(0)).toEqual([true, true, true, undefined]);
  cutOff(nodes[0]);
  expect(await after(15_000)).toEqual([true, true, false, undefined]);
  nodes[1].kill();
  expect(await after(8_000)).toEqual([true, false, false, expect.stringContaining('majority')]);
  for (const node of nodes) node.kill('power');
  expect(await after(0)).toEqual([false, false, false, expect.any(String)]);
  world.world.network.heal();
  for (const node of nodes) node.restart();
  expect(await after(20_000)).toEqual([true, true, true, undefined]);
  await world.settle(cluster.close());
  expect(await after(0)).toEqual([false, false, false, expect.stringContaining('closed')]);
});

test('10 000 watches behind a balancer see their changes, also after each node has restarted', async () => {
  const { world, nodes, cluster } = await threeNodes(balancer(1));
  const seen = new Map();
  for (const at of range(10_000)) cluster.store().watch(`socket ${at}`, (value) => seen.set(at, value));
  expect(await world.run(5_000, () => seen.size === 10_000)).toBe(true);
  const some = range(100).map((at) => 100 * at + 99);
  for (const [round, node] of nodes.entries()) {
    node.restart();
    await world.ready();
    await world.settle(Promise.all(some.map((at) => cluster.store().set(`socket ${at}`, round))));
    expect(await world.run(1_000, () => some.every((at) => seen.get(at) === round))).toBe(true);
  }
});
