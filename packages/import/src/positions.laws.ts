import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { positionsFor } from './positions.js';

test('positions ascend, whatever is stored', async () => {
  await fc.assert(
    fc.property(fc.array(fc.option(fc.double({ min: -50, max: 50, noNaN: true }), { nil: undefined })), (stored) => {
      const positions = positionsFor(stored);
      return positions.length === stored.length && positions.every((each, at) => at === 0 || each > positions[at - 1]!);
    }),
  );
});

test('an insertion or a move changes one position', () => {
  expect(positionsFor([undefined, 1, undefined, 2, undefined])).toEqual([0, 1, 1.5, 2, 3]);
  expect(positionsFor([4, 1, 2, 3])).toEqual([0, 1, 2, 3]);
});
