import { expect, test } from 'vitest';
import { PairCounts } from './pair-counts.js';

test.each([3, 20])('a word of %i memories gains and loses partners after it was counted', (length) => {
  const counts = new PairCounts();
  const [tea] = [0, 1, 2].map(() => counts.newTerm((slot) => ({ slot, count: 0, sources: [], changesLeft: -1 })));
  const [green, black] = [1, 2].map((partner) => Array.from({ length }, () => ({ slots: [0, partner] })));
  function partnersAfter(change, memories) {
    for (const memory of memories) counts[change](memory);
    Array.from(counts.refresh(Infinity));
    return Object.fromEntries(tea.together);
  }
  expect(partnersAfter('add', green)).toEqual({ 1: length });
  expect(partnersAfter('add', black)).toEqual({ 1: length, 2: length });
  expect(partnersAfter('add', [{ slots: [0, 2] }])).toEqual({ 1: length, 2: length + 1 });
  expect(partnersAfter('remove', green)).toEqual({ 2: length + 1 });
});
