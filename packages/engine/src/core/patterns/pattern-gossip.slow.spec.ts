import { expect, test } from 'vitest';
import { healTrial, roundMs } from '../../../test/pattern-world.js';

test.each([1, 2])('seed %i: 100 nodes agree within 10 rounds of a heal, with a fifth of the messages lost', (seed) => {
  expect(healTrial(seed)).toBeLessThanOrEqual(10 * roundMs);
});
