import { expect, test } from 'vitest';
import { highestRate } from './capacity.js';

test('the capacity is the rate at which a server levels off', async () => {
  expect(await highestRate(1_000, async (offered) => Math.min(offered, 2_400))).toBe(2_400);
});

test('a server that collapses keeps the rate that it had sustained', async () => {
  expect(await highestRate(1_000, async (offered) => (offered < 1_500 ? offered : 200))).toBe(1_400);
});
