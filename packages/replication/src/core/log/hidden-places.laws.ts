import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { HiddenPlaces } from './hidden-places.js';

/** Steps to the next place, to the ends of words and blocks, and back, as after a divergence. */
const distance = fc.oneof(fc.integer({ min: -3, max: 3 }), fc.constantFrom(31, 32, 4_095, 4_096, 9_000, -32, -4_096));
const steps = fc.array(fc.tuple(fc.constantFrom('hide', 'hide', 'hide', 'showFrom', 'dropBefore'), distance), {
  maxLength: 40,
  size: 'max',
});

test('the count of hidden places is that of a plain list', async () => {
  await fc.assert(
    fc.property(fc.constantFrom(1, 4_096, 2 ** 40), steps, (start, all) => {
      const places = new HiddenPlaces();
      const visited = [start];
      let hidden = [];
      let first = 1;
      for (const [step, by] of all) {
        const seq = Math.max(first, visited.at(-1) + by);
        visited.push(seq);
        places[step](seq);
        if (step === 'dropBefore') first = seq;
        else hidden = hidden.filter((one) => one < seq);
        if (step === 'hide') hidden.push(seq);
      }
      const ends = visited.filter((seq) => seq >= first);
      const ranges = ends.flatMap((from) => ends.map((to) => [from, to]));
      const expected = ranges.map(([from, to]) => hidden.filter((seq) => seq >= from && seq <= to).length);
      expect(ranges.map(([from, to]) => places.count(from, to))).toEqual(expected);
    }),
    { numRuns: cases(2_000) },
  );
});
