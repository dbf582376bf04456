import { expect, onTestFinished, test, vi } from 'vitest';
import { createSearch } from '../index.js';

async function coverageWith(answering, missing) {
  const shards = () => ({
    answering: { replicas: [async () => [1]], weight: answering },
    missing: { replicas: [], weight: missing },
  });
  const { coverage } = await createSearch({ shards, order: (a, b) => a - b, key: String })('', { limit: 1 });
  return coverage;
}

test.each([
  ['30', '70'],
  [30n, 70n],
])('the weights %o and %o of chosen shards count as numbers', async (answering, missing) => {
  expect(await coverageWith(answering, missing)).toBe(0.3);
});

test.each([-1, NaN, Infinity, null, ''])('the weight %o of a chosen shard counts as the mean', async (weight) => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  expect(await coverageWith(3, weight)).toBe(0.5);
});
