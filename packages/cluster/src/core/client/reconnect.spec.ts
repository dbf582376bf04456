import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { Reconnect } from './reconnect.js';

/** A loop that a call began at time 0, and that has met an outage each second since. */
function downFor(ms) {
  const loop = new Reconnect(Random.fromSeed(1));
  const round = (state, atMs, isDialing = false) =>
    loop
      .round({ state, isDialing }, atMs)
      .map(({ kind }) => kind)
      .join();
  loop.wanted(0);
  for (let atMs = 0; atMs <= ms; atMs += 1_000) round('down', atMs);
  return { loop, round };
}

test.each([
  ['down', true, true, 'dial,next-round'],
  ['down', false, false, 'dial,next-round'],
  ['down', false, true, 'next-round'],
  ['served', true, false, 'dial,next-round'],
  ['served', false, false, ''],
  ['refused', true, false, 'dial,next-round'],
  ['refused', false, false, ''],
])('a round that is %s (calls wait: %s, an attempt is under way: %s)', (state, isWanted, isDialing, expected) => {
  const { loop, round } = downFor(5_000);
  if (isWanted) loop.wanted(5_000);
  expect([round(state, 5_100, isDialing), loop.wanted(5_100)]).toEqual([expected, expected === '']);
});

test.each([
  ['is young', 4_000, 4_999, undefined],
  ['has used half of it', 5_000, 5_000, 5_000],
  ['has outlasted it', 60_000, 60_000, 10],
  ['was last seen before a freeze', 60_000, 63_000, undefined],
])('what is left of a timeout in an outage that %s', (_, ms, atMs, expected) => {
  expect(downFor(ms).loop.leftOf(10_000, atMs)).toBe(expected);
});

test('a response ends an outage, and only a call begins the next', () => {
  const { loop, round } = downFor(20_000);
  loop.wanted(20_000);
  loop.served();
  expect([loop.leftOf(10_000, 20_000), round('down', 20_000)]).toEqual([undefined, '']);
});
