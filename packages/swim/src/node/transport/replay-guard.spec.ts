import { expect, test } from 'vitest';
import { ReplayGuard } from './replay-guard.js';

test('counters of different senders are independent', () => {
  const guard = new ReplayGuard(10);
  expect([guard.accept('a', 1), guard.accept('b', 1), guard.accept('a', 1)]).toEqual([true, true, false]);
});

test('the number of senders is limited; the one that was silent for longest is forgotten', () => {
  const guard = new ReplayGuard(2);
  guard.accept('a', 1);
  guard.accept('b', 1);
  guard.accept('a', 2);
  guard.accept('c', 1);
  expect(guard.senders).toBe(2);
  expect(guard.accept('a', 2)).toBe(false);
  expect(guard.accept('b', 1)).toBe(true);
});
