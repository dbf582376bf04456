import { expect, test } from 'vitest';
import { memoryWith } from '../../../test/memory-fixtures.js';
import { SpaceIndex } from '../space-index.js';
import { UnreadTexts } from './unread-texts.js';

test('a space reads the texts of new memories together, at the latest when it is asked', () => {
  const index = new SpaceIndex();
  for (let i = 0; i < 63; i++) index.add(memoryWith(`m${i}`, `w${i}`));
  expect(index.terms).toBe(0);
  expect(index.recall({ text: 'w7' }, { limit: 1 }).hits).toHaveLength(1);
  expect(index.terms).toBe(63);
});

test('a space does not keep many texts or long ones', () => {
  const index = new SpaceIndex();
  for (let i = 0; i < 64; i++) index.add(memoryWith(`m${i}`, `w${i}`));
  expect(index.terms).toBe(64);
  index.add(memoryWith('long', 'lighthouse '.repeat(2_000)));
  expect(index.terms).toBe(65);
});

test('if too many spaces have texts to read, the one that has waited longest reads them', () => {
  const unread = new UnreadTexts();
  const indexes = Array.from({ length: 1_026 }, () => new SpaceIndex({}, unread));
  for (const index of indexes) index.add(memoryWith('m', 'lighthouse'));
  expect(indexes.map(({ terms }) => terms)).toEqual(indexes.map((_, i) => (i < 2 ? 1 : 0)));
});

test('an index that is released keeps no place among those that have texts to read', () => {
  const unread = new UnreadTexts();
  const indexes = Array.from({ length: 1_026 }, () => new SpaceIndex({}, unread));
  for (const [i, index] of indexes.entries()) {
    index.add(memoryWith('m', 'lighthouse'));
    if (i === 0) index.release();
  }
  expect(indexes.filter(({ terms }) => terms > 0)).toEqual([indexes[1]]);
});

test.each([16, 48, 400])('%i spaces that grow at the same rate read in turns, and keep a bounded amount', (count) => {
  const unread = new UnreadTexts();
  const readers = Array.from({ length: count }, () => ({ texts: 0, readTexts: () => expect.unreachable() }));
  const steps: number[] = [];
  const [readByRound, waitingByRound]: number[][] = [[], []];
  for (let round = 0; round < 1_500; round++) {
    let read = 0;
    for (const reader of readers) {
      reader.texts++;
      if (!unread.added(reader, 256)) continue;
      unread.done(reader);
      steps.push(reader.texts);
      read += reader.texts;
      reader.texts = 0;
    }
    readByRound.push(read);
    waitingByRound.push(readers.reduce((sum, { texts }) => sum + texts, 0));
  }
  expect(Math.min(...steps)).toBeGreaterThanOrEqual(count <= 48 ? 200 : 64);
  expect(Math.max(...steps)).toBeLessThanOrEqual(512);
  expect(Math.max(...readByRound)).toBeLessThanOrEqual(1_024);
  expect(Math.max(...waitingByRound)).toBeLessThanOrEqual(Math.max(16_384, 65 * count));
});
