import { on, once } from 'node:events';
import { runAsync } from '@engram/kernel/node';
import { SimWorld } from '@engram/kernel/sim';
import { expect, test } from 'vitest';
import { createSwim, EngramError } from '../src/index.js';
import { simulatedMachine } from '../src/testing/index.js';

const peers = ['10.0.0.1:7946'];
const bytes = Uint8Array.of(104, 255);

/** A simulated cluster. Each member has these further options, and records its changes. */
function clusterOf(more = {}) {
  const world = new SimWorld({ seed: 1 });
  const run = (ms) => runAsync(world, { untilMs: world.nowMs + ms });
  const changes = {};
  async function start(name) {
    const address = `10.0.0.${Object.keys(changes).length + 1}:7946`;
    changes[name] = [];
    let node;
    async function boot(env) {
      const machine = { clock: env.clock, machine: simulatedMachine(env) };
      node = await createSwim({ cluster: 'shop', name, metadata: bytes, listen: address, peers, ...more, ...machine });
      node.on('change', ({ type, member }) => changes[name].push(`${type} ${member.name}`));
      await node.join();
    }
    world.addNode(name, (env) => (void boot(env), {}), { address });
    await run(3_000);
    return node;
  }
  return { world, run, start, changes };
}

const kinds = [
  ['a member', false],
  ['a cluster node', true],
];

test.each(kinds)('%s gets the code and the details of the EngramError of a handler', async (_, isClusterNode) => {
  const { run, start } = clusterOf({ isClusterNode });
  const a = await start('a');
  const b = await start('b');
  b.handle(() => Promise.reject(new EngramError('unavailable', 'no stock', { details: { sku: 7 } })));
  const failed = a.request('b', '').catch((error) => error);
  await run(100);

  const error = await failed;
  expect(error).toMatchObject({ code: 'unavailable', retryable: true });
  expect(error.details).toEqual({ member: 'b', mayHaveRun: true, sku: 7 });
});

test('received bytes print as text, also if they are not UTF-8', async () => {
  const { run, start } = clusterOf();
  const a = await start('a');
  const b = await start('b');
  const printed = [`${a.members.get('b').metadata}`];
  const print = (received) => void printed.push(`${received}`);
  a.on('message', (event) => print(event.bytes));
  a.on('broadcast', (event) => print(event.bytes));
  a.handle((received) => (print(received), received));

  void b.request('a', bytes).then(print);
  void b.send('a', bytes);
  void b.send('a', bytes, { reliable: false });
  void b.broadcast('news', bytes);
  await run(100);
  expect(printed).toEqual(Array(6).fill('h\ufffd'));
});

test.each(kinds)('only a cluster node hears of a member that left before it came: %s', async (_, isClusterNode) => {
  const { run, start, changes } = clusterOf({ isClusterNode });
  await start('a');
  void (await start('former')).leave();
  await run(3_000);
  await start('late');
  expect(changes['late'].includes('left former')).toBe(isClusterNode);
});

test.each(kinds)('only a cluster node finds a member without a route in reachable: %s', async (_, isClusterNode) => {
  const { world, run, start, changes } = clusterOf({ isClusterNode });
  const a = await start('a');
  await start('b');
  world.network.disturb('*', '*', { streamRefuse: 1 });
  a.request('b', '').catch(() => undefined);
  await run(15_000);
  expect(a.members.reachable.map(({ name }) => name)).toEqual(isClusterNode ? ['a', 'b'] : ['a']);
  expect(changes['a'].includes('updated b')).toBe(!isClusterNode);
});

test('a close, a leave or a forget with a misspelt option changes nothing', async () => {
  const { world, run, start } = clusterOf();
  const a = await start('a');
  const b = await start('b');
  await start('c');
  world.node('c').kill();
  await run(30_000);
  for (const call of [b.close({ force: true }), b.leave({ singal: undefined }), b.forget('c', { dryRun: true })])
    await expect(call).rejects.toMatchObject({ code: 'invalid_options' });
  await run(30_000);
  for (const node of [a, b]) expect(['b', 'c'].map((name) => node.members.get(name).state)).toEqual(['alive', 'dead']);
});

test('once and on of node:events yield the events of a member', async () => {
  const { start } = clusterOf();
  const a = await start('a');
  const [first, all] = [once(a, 'joined'), on(a, 'joined')];
  await start('b');
  await start('c');
  expect(await first).toMatchObject([{ member: { name: 'b' } }]);
  expect((await all.next()).value).toMatchObject([{ member: { name: 'b' } }]);
  expect((await all.next()).value).toMatchObject([{ member: { name: 'c' } }]);
});
