import { expect, test } from 'vitest';
import { receiptMs, Receipts } from './receipts.js';
import { never } from './rows.js';

const call = (receipts, more, now = 0, outcome = 'first') =>
  receipts.once({ caller: 1, number: 5, lowestOpen: 4, beganAt: 0, ...more }, now, () => ({ outcome })).outcome;

test.each([
  ['a repetition', {}, receiptMs, 'first'],
  ['a call of another process', { caller: 2 }, 0, 'second'],
  ['an earlier call that is still open', { number: 4 }, 0, 'second'],
  ['a call that was given up', { number: 3, lowestOpen: 3 }, 0, 'too-old'],
  ['a slow call', { number: 6 }, receiptMs - 1, 'second'],
  ['a call whose receipt may be gone', { number: 6 }, receiptMs, 'too-old'],
])('%s gets the same result on a replica and on its copy', (_, more, now, outcome) => {
  const receipts = new Receipts();
  call(receipts);
  for (const each of [new Receipts(receipts.save()), receipts]) expect(call(each, more, now, 'second')).toBe(outcome);
});

test('results go once their caller has them, and callers once they are silent', () => {
  const receipts = new Receipts();
  for (const more of [{}, { number: 6, beganAt: 9 }, { number: 7, lowestOpen: 6 }, { number: 8 }, { caller: 2 }])
    call(receipts, more);
  expect(new Receipts(receipts.save()).firstExpiry).toBe(receiptMs);
  receipts.removeExpired(receiptMs);
  expect(receipts.save()).toEqual([[1, 6, receiptMs + 9, [6, 7, 8].map((number) => [number, { outcome: 'first' }])]]);
  expect(receipts.firstExpiry).toBe(receiptMs + 9);
  receipts.removeExpired(receiptMs + 9);
  expect([receipts.save(), receipts.firstExpiry]).toEqual([[], never]);
});
