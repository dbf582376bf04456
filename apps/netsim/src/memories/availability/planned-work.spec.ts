import { expect, test } from 'vitest';
import { trials } from './trials.js';

test.each([
  ['restart', 2],
  ['drained-restart', 1],
  ['rebalance', 2],
])('planned work refuses no write, and stores each once: %s, seed %i', async (trial, seed) => {
  const counts = await trials[trial]!(seed);
  expect(counts).toMatchObject({ refused: [], lost: 0, doubled: 0, provisional: 0 });
  expect(counts.sent).toBeGreaterThan(100);
});
