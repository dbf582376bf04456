/** The option `autoPromote`. */
import { rulesOf, setFirewall } from '@engram/kernel/internal/lasting-conditions';
import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { SimulatedFileSystem } from '../../src/testing/simulated-file-system.js';
import { threeReplicas } from './three-replicas.js';

const promoting = () => threeReplicas({ autoPromote: true });

const faults = {
  'a kill': [({ a }) => a.kill(), 100],
  'a hang': [({ a }) => a.pause(20_000), 3_000],
  'a cut': [({ a, cutOff }) => cutOff(a), 3_000],
  'a cut of what it sends': [({ network }) => network.block(['a'], ['b', 'c']), 3_000],
  'a cut of what it receives': [({ network }) => network.block(['b', 'c'], ['a']), 5_000],
};

test.for(someOf(Object.keys(faults)))('a follower appends again soon after the primary has had %s', async (fault) => {
  const replicas = await promoting();
  const { world, c } = replicas;
  const [cause, limitMs] = faults[fault];
  const beganMs = world.nowMs;
  cause(replicas);
  expect(await c.append('two')).toBeTypeOf('number');
  expect(world.nowMs - beganMs).toBeLessThan(limitMs);
});

test('without the option, nobody takes the place of a lost primary', async () => {
  const { a, b, c, wait } = await threeReplicas();
  a.kill();
  await wait(6_000);
  expect([b.role, c.role]).toEqual(['follower', 'follower']);
});

test('a minority promotes nobody, and deposes nobody when it returns', async () => {
  const { a, c, cutOff, network, wait } = await promoting();
  cutOff(c);
  expect(await c.append('alone')).toMatchObject({ code: 'unavailable' });
  network.heal();
  await wait(3_000);
  expect(await a.append('two')).toBe(2);
});

test('a follower whose link to the primary flaps deposes nobody', async () => {
  const { a, network, wait } = await promoting();
  for (const downMs of [2_500, 5_000]) {
    network.block(['a'], ['b']);
    await wait(downMs);
    network.heal();
    await wait(700);
  }
  expect(await a.append('two')).toBe(2);
});

test('a primary whose links flap is replaced once', async () => {
  const { a, b, cutOff, network, wait } = await promoting();
  for (let flaps = 0; flaps < 3; flaps++) {
    cutOff(a);
    await wait(3_000);
    network.heal();
    await wait(1_000);
  }
  // Each promotion takes one position.
  expect(await b.append('two')).toBe(3);
});

test('a primary that returns with an empty disk is replaced', async () => {
  const { a } = await promoting();
  a.kill();
  await a.start(new SimulatedFileSystem());
  await a.append('two');
  expect(a.texts).toEqual(['one', 'two']);
});

test('a primary has a successor when it has closed', async () => {
  const { a, b } = await promoting();
  await a.call((log) => log.close());
  expect(b.role).toBe('primary');
});

test('a hand-over fails no append of a follower, not even at local', async () => {
  const { a, c } = await promoting();
  const texts = Array.from({ length: 20 }, (_, at) => `${at}`);
  const appended = c.begin(async (log) => {
    for (const text of texts) await log.append(text, { ack: 'local' });
  });
  await a.append('last of a');
  await a.call((log) => log.close());
  expect(await appended()).toBeUndefined();
  await c.append('end');
  expect(c.texts.filter((text) => texts.includes(text))).toEqual(texts);
});

test('a follower that has missed a promotion does not hold up the next one', async () => {
  const { a, b, c, network, wait } = await threeReplicas({ autoPromote: true });
  network.partition([
    ['a', 'b'],
    ['a', 'c'],
  ]);
  await b.call((log) => log.promote());
  b.kill();

  await wait(5_000, () => a.role === 'primary' || c.role === 'primary');

  expect([a.role, c.role]).toContain('primary');
});

test('a primary whose disk hangs hands over within 5 seconds, and says why', async () => {
  const { a, b, world } = await threeReplicas({ autoPromote: true });
  a.syncMs = 60_000;
  const beganAtMs = world.nowMs;
  expect(await b.append('two')).toBeTypeOf('number');
  expect(world.nowMs - beganAtMs).toBeLessThan(5_000);
  expect(a.log.status().problem).toContain('disk');
});

test('a primary whose disk is full hands over', async () => {
  const { a, b } = await threeReplicas({ autoPromote: true });
  a.files.isFull = true;
  await b.append('x'.repeat(5_000));
  expect(await b.append('two')).toBeTypeOf('number');
});

test('a primary hands over if its disk fills up before it has shipped all its entries', async () => {
  const { a, b, c, wait } = await threeReplicas({ autoPromote: true });
  a.adjust = ({ tuning }) => ({
    tuning: { ...tuning, shipping: { ...tuning.shipping, batchEntries: 1, windowEntries: 1 } },
  });
  a.kill();
  await a.start();
  await a.call((log) => log.promote());
  await a.append('two', { ack: 'all' });
  for (const follower of [b, c]) follower.syncMs = 100;
  for (const text of ['shipped', 'not shipped']) await a.append(text, { ack: 'local' });
  a.files.isFull = true;
  await a.append('x'.repeat(5_000));
  await wait(3_000);
  expect(await b.append('three')).toBeTypeOf('number');

  a.files.isFull = false;
  await wait(5_000);
  expect(c.texts).toEqual(['one', 'two', 'shipped', 'three', 'not shipped']);
});

test('a primary stays if the disks of the others are as slow as its own', async () => {
  const { a, b, c, wait } = await threeReplicas({ autoPromote: true });
  for (const each of [a, b, c]) each.syncMs = 4_500;
  await b.append('two');
  await wait(5_000);
  expect(b.log.status().primary).toBe('a');
});

test.for([
  { slow: ['a'], primary: 'b' },
  { slow: ['a', 'b', 'c'], primary: 'a' },
])('with writes of 800 ms at $slow, the primary is $primary, and says why', async ({ slow, primary }) => {
  const replicas = await threeReplicas({ autoPromote: true });
  const { a, b, wait } = replicas;
  for (const name of slow) replicas[name].syncMs = 800;
  for (let count = 0; count < 5; count++) await b.append('more');
  await wait(2_000);
  expect(b.log.status().primary).toBe(primary);
  expect(a.log.status().problem).toContain('for most writes');

  await wait(20_000);
  expect(a.log.status().problem).toBeUndefined();
});

test('a primary that can neither write nor open a connection is replaced', async () => {
  const { a, b, world } = await threeReplicas({ autoPromote: true });
  const refusal = { stops: ['connect'], refuses: true };
  setFirewall(world, [
    { from: 'a', to: '*', ...refusal },
    { from: '*', to: 'a', ...refusal },
  ]);
  a.files.isFull = true;
  await b.append('x'.repeat(5_000));
  expect(await b.append('two')).toBeTypeOf('number');
});

test('a promotion does without a replica that is ahead, but can call nobody', async () => {
  const { a, b, c, world, wait, cutOff, network } = await threeReplicas();
  cutOff(a);
  await a.append('only at a', { ack: 'local' });
  a.kill();
  await wait(3_000);
  setFirewall(world, rulesOf({ kind: 'no-dial', node: 'a', peer: 'b' }));
  network.heal();
  await a.start();
  await wait(3_000);

  expect(await b.call((log) => log.promote())).toBeUndefined();
  await b.append('two');
  await wait(5_000);
  expect(c.texts.toSorted()).toEqual(['one', 'only at a', 'two']);
});

test('a replica says that it lacks its primary, or a majority, for as long as it does', async () => {
  const { a, b, c, world, wait } = await threeReplicas({ autoPromote: true });
  const problems = () => [a, b, c].map(({ log }) => log.status().problem?.split(';')[0]);
  setFirewall(world, rulesOf({ kind: 'one-way', node: 'a', peer: 'b' }));
  await wait(3_000);
  expect(problems()).toEqual([undefined, 'this replica has no primary', undefined]);

  setFirewall(world, []);
  await wait(5_000);
  setFirewall(world, rulesOf({ kind: 'no-dial', node: 'c', peer: 'a' }));
  await c.call((log) => log.read().next());
  expect(problems()).toEqual([undefined, undefined, 'the requests of this replica reach no majority']);

  setFirewall(world, []);
  await wait(5_000);
  expect(problems()).toEqual([undefined, undefined, undefined]);
});
