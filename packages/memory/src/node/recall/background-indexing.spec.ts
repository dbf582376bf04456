import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { BackgroundIndexing } from './background-indexing.js';

function begin(count) {
  const clock = new ManualClock();
  const indexing = new BackgroundIndexing(clock);
  const read = [];
  const spaces = Array.from({ length: count }, (_, at) => ({ readTexts: () => read.push(at) }));
  return { clock, indexing, read, spaces };
}

test('spaces that get texts at the same time index them a few at a time, the longest waiting first', () => {
  const { clock, indexing, read, spaces } = begin(80);
  for (const space of [...spaces, ...spaces]) indexing.add(space);
  expect(read).toEqual([]);
  clock.advance(50);
  expect(read).toEqual([0, 1]);
  clock.advance(10_000);
  expect(read).toEqual(spaces.map((_, at) => at));
});

test('under steady writes, each space has its turn about every two seconds', () => {
  const { clock, indexing, read, spaces } = begin(400);
  for (let step = 0; step < 80; step++) {
    for (const space of spaces) indexing.add(space);
    clock.advance(50);
  }
  expect(read).toEqual([...spaces.keys(), ...spaces.keys()]);
});

test('it begins again after a rest, and ends when it is closed', () => {
  const { clock, indexing, read, spaces } = begin(2);
  for (const space of spaces) {
    indexing.add(space);
    clock.advance(1_000);
  }
  indexing.add(spaces[0]);
  indexing.close();
  clock.advance(1_000);
  expect(read).toEqual([0, 1]);
});

test('once the writes have stopped, all spaces index their texts without long pauses', () => {
  const { clock, indexing, read, spaces } = begin(48);
  for (const space of spaces) indexing.add(space);
  clock.advance(150);
  expect(read).toHaveLength(48);
});
