/** Which entries of a deposed primary come behind those of its successor. */
import { expect, test } from 'vitest';
import { newReplicas, threeReplicas } from './three-replicas.js';

/** Cuts off the primary, lets it append, and heals the cut after its successor has appended `newer`. */
async function afterCut(append) {
  const { a, b, cutOff, network, wait } = await threeReplicas();
  cutOff(a);
  const result = await a.call(append);
  await b.call((log) => log.promote());
  await b.append('newer');
  network.heal();
  await wait(2_500);
  return { result, a, b };
}

test('an entry that did not get its quorum is dropped', async () => {
  const { a } = await afterCut((log) => log.append('rejected'));
  expect(a.texts).toEqual(['one', 'newer']);
});

test('an entry that was acknowledged at local is rescued, without the rejected one beside it', async () => {
  const { b } = await afterCut((log) => Promise.all([log.append('rejected'), log.append('kept', { ack: 'local' })]));
  expect(b.texts).toEqual(['one', 'newer', 'kept']);
});

test('a rescued list is whole and in a row, and has its first positions', async () => {
  const { result, b } = await afterCut((log) => log.append(['x', 'y', 'z'], { ack: 'local' }));
  const rescued = b.entries.slice(2);
  expect(rescued.map(({ position }) => position - b.entries[1].position)).toEqual([1, 2, 3]);
  expect(rescued.map(({ firstPosition }) => firstPosition)).toEqual(result);
});

test('an entry that a crashed primary never shipped is dropped', async () => {
  const { a, b, cutOff, network } = await threeReplicas();
  cutOff(a);
  await a.append('rejected');
  a.kill();
  network.heal();
  await b.call((log) => log.promote());
  await a.start();
  await b.append('newer');
  expect(b.texts).toEqual(['one', 'newer']);
});

test.for([
  { kept: ['x'], pauseMs: 200 },
  { kept: ['x', 'y'], pauseMs: 0 },
])('acknowledged entries that an older disk has lost are rescued: $kept', async ({ kept, pauseMs }) => {
  const { a, b, c, wait } = await threeReplicas();
  c.kill();
  const older = a.copyDisk();
  for (const text of kept) await a.append(text);
  await wait(pauseMs);
  a.kill();
  b.kill();
  await c.start();
  await a.start(older);
  await a.append('newer');
  await b.start();
  expect(a.texts).toEqual(['one', 'newer', ...kept]);
});

test('acknowledged entries are rescued from a primary that was idle when it crashed', async () => {
  const { a, b, c, wait } = await threeReplicas();
  c.kill();
  const older = b.copyDisk();
  await a.append('kept');
  await wait(2_000);
  a.kill();
  b.kill();
  await c.start();
  await b.start(older);
  await b.call((log) => log.promote());
  await b.append('newer');
  await a.start();
  await wait(1_000);
  expect(b.texts).toEqual(['one', 'newer', 'kept']);
});

test('more lists than the primary remembers are rescued once, from a replica that catches up slowly @slow', async () => {
  const { a, b, cutOff, network, wait } = await threeReplicas();
  const lists = Array.from({ length: 1_100 }, (_, at) => [`x${at}`, `y${at}`]);
  cutOff(a);
  await a.call((log) => Promise.all(lists.map((list) => log.append(list, { ack: 'local' }))));
  await b.call((log) => log.promote());
  await b.append(Array(10_000).fill('newer'));
  a.syncMs = 150;
  network.heal();
  await wait(15_000);
  expect(b.texts.slice(10_001)).toEqual(lists.flat());
});

test('a new log has format 3 from the moment at which each replica has joined it', async () => {
  const { a, b, c, wait } = newReplicas();
  await wait(1_000, () => [a, b, c].every((one) => one.log !== undefined && one.role !== 'joining'));
  a.kill();
  await b.call((log) => log.promote());
  expect(await b.append(['x', 'y'])).toHaveLength(2);
});
