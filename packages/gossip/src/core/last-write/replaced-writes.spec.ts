import { expect, test } from 'vitest';
import { ReplacedWrites } from './replaced-writes.js';
import { setText } from './write-text.js';

const writer = '0000000001';
const setOf = (serial: number, deadline = 0) => setText('0'.repeat(16), writer, serial, deadline, '1');

test('full bitmaps become bits of the next level, and a live key keeps one bitmap of each', () => {
  const replaced = new ReplacedWrites(() => undefined);
  for (let serial = 0; serial < 1_024; serial++) if (serial !== 300) replaced.add(setOf(serial));
  expect([...replaced.keys()].sort()).toEqual([`${writer} 0 1`, `${writer} 1 0`]);
  expect([0, 299, 300, 1_023, 1_024].filter((serial) => !replaced.has(setOf(serial)))).toEqual([300, 1_024]);
});

test('a bit of a peer replaces all bitmaps that it stands for', () => {
  const replaced = new ReplacedWrites(() => undefined);
  for (const serial of [1, 65_536]) replaced.add(setOf(serial));
  replaced.merge(`${writer} 2 0`, '["1",0]');
  replaced.merge(`${writer} 0 7`, '["1",0]');
  expect([...replaced.keys()].sort()).toEqual([`${writer} 0 256`, `${writer} 2 0`]);
  expect(replaced.has(setOf(65_535))).toBe(true);
});

test('sets with a deadline are remembered until the last of them has expired', () => {
  const replaced = new ReplacedWrites(() => undefined);
  replaced.add(setOf(0, 200));
  replaced.add(setOf(1, 100));
  replaced.advance(199);
  expect(replaced.has(setOf(0, 200))).toBe(true);
  replaced.advance(200);
  expect([...replaced.keys()]).toEqual([]);
});
