/** Members of the built release 0.9.0, which tell no limit, beside one of today whose limit is raised. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease } from '../../releases/releases.js';

const { RouteWorld } = await import(new URL('../../../../packages/swim/test/route-world.ts', import.meta.url).href);

const from = (entry: string) =>
  import(pathToFileURL(join(buildRelease(lastRelease), 'packages/swim/dist', entry)).href);
const old = { ...(await from('index.js')), ...(await from('testing/index.js')) };
const raised = { protocol: { messageBytesMax: 4_000_000, streamBytesMax: 4_100_000 } };
const large = 2_000_000;

/** Each member answers the topic `sized` with as many bytes as the request says, and notes the sizes of its broadcasts. */
async function start(...members) {
  const sim = new RouteWorld();
  for (const [release, options] of members) await sim.add(release, options);
  const heard = {};
  for (const [name, node] of sim.nodes) {
    heard[name] = [];
    node.handle((bytes) => new Uint8Array(Number(`${bytes}`)), { topic: 'sized' });
    node.on('broadcast', ({ bytes }) => heard[name].push(bytes.length));
    node.on('broadcasts-missed', () => heard[name].push('missed'));
  }
  await sim.run(3_000);
  return { sim, heard };
}

const calls = [
  ['a request', (sim) => sim.node('n1').request('n0', new Uint8Array(large))],
  ['a message', (sim) => sim.node('n1').send('n0', new Uint8Array(large))],
  [
    'an answer',
    (sim) =>
      sim
        .node('n0')
        .request('n1', `${large}`, { topic: 'sized' })
        .then(({ length }) => length),
  ],
  ['a broadcast', (sim) => sim.node('n1').broadcast('t', new Uint8Array(large))],
];

const refusal = (what: string) => ({
  code: 'payload_too_large',
  message: expect.stringContaining(
    `${what} of ${large} bytes is larger than the 1044480 that n0 takes as far as is known`,
  ),
});

test.each(calls)('%s above its default limit fails alone', async (what, call) => {
  const { sim } = await start([old], [undefined, raised]);
  const beside = [
    sim.node('n1').request('n0', '900', { topic: 'slow' }),
    sim.node('n0').request('n1', '900', { topic: 'slow' }),
  ];
  expect(await sim.outcome(call(sim))).toMatchObject(refusal(what));
  expect(await sim.outcome(Promise.all(beside))).toBe('n0,n1');
});

test.each(calls)('%s passes if its limit is raised too', async (what, call) => {
  const { sim, heard } = await start([old, raised], [undefined, raised]);
  expect(await sim.outcome(call(sim))).toBeTypeOf('string');
  await sim.run(2_000);
  expect(heard.n0).toEqual(what === 'a broadcast' ? [large] : []);
});

test('a call may overtake one that waits for the trial of its size', async () => {
  const { sim } = await start([old, raised], [undefined, raised]);
  const requests = [
    sim.node('n1').request('n0', new Uint8Array(large)),
    sim.node('n1').request('n0', '3000', { topic: 'slow' }),
  ];
  expect(await sim.outcome(Promise.all(requests))).toBe('n0,n0');
});

test('a request above the limit of such a relay fails alone', async () => {
  const { sim } = await start([old], [undefined, raised], [undefined, raised]);
  sim.cutLink('n1', 'n2');
  const beside = sim.node('n1').request('n2', '3000', { topic: 'slow' });
  expect(await sim.outcome(sim.node('n1').request('n2', new Uint8Array(large)))).toMatchObject(refusal('a request'));
  expect(await sim.outcome(beside)).toBe('n2');
});

test('a member that was away during a large broadcast misses only that one, and is told', async () => {
  const { sim, heard } = await start([old], [undefined, raised], [undefined, raised]);
  sim.world.network.partition([['n0'], ['n1', 'n2']]);
  for (const bytes of [1, large, 2]) await sim.outcome(sim.node('n1').broadcast('t', new Uint8Array(bytes)));
  sim.world.network.heal();
  await sim.run(10_000);
  expect([heard.n0, heard.n2]).toEqual([
    [1, 'missed', 2],
    [1, large, 2],
  ]);
});

test('the crash of a member during the trial of a size is not taken for its limit', async () => {
  const { sim } = await start([old, raised], [undefined, raised]);
  await sim.ask('n1', 'n0');
  const bytesOut = () => sim.node('n1').metrics().streams.bytesOut;
  const request = sim.node('n1').request('n0', new Uint8Array(large));
  await sim.run(1_000, () => bytesOut() > large);
  sim.kill('n0');
  expect(await sim.outcome(request)).toMatchObject({ code: 'unavailable' });
});

test('the code of a handler’s error reaches a caller of 0.9.0', async () => {
  const { sim } = await start([old], []);
  sim.node('n1').handle(() => Promise.reject(new EngramError('forbidden', 'no')), { topic: 'fails' });
  expect(await sim.outcome(sim.node('n0').request('n1', '', { topic: 'fails' }))).toMatchObject({ code: 'forbidden' });
});
