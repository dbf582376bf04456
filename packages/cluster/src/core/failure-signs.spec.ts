import { plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { mapOf, placed, voter } from '../../test/maps.js';
import { FailureSigns } from './failure-signs.js';

/** The signs of voter `id`, which ticks every 100 ms. */
function watching(id, withoutLeaseMs) {
  let [nowMs, isHeld] = [0, true];
  const signs = new FailureSigns({
    id,
    coordinator: { declines: () => false, withoutLeaseForMs: (node) => withoutLeaseMs[node] ?? 0 },
    neighbours: { isAlive: () => true, isSuspect: () => false },
    holdsLease: () => isHeld,
    hasLost: () => false,
    cannotWrite: () => false,
  });
  return (ms, { voters = 'abc', holdsLease = true } = {}) => {
    const map = { ...mapOf([...'abcd'], [placed('b', ['c', 'd'])]), voters: [...voters].map((each) => voter(each)) };
    isHeld = holdsLease;
    for (const untilMs = nowMs + ms; nowMs < untilMs; nowMs += 100) signs.update(map, plusMs(0, nowMs));
    return [...'abcd'].filter((node) => signs.isCutOff(node)).join('');
  };
}

test('a voter takes a node for cut off only when it has had its vote for long enough to be asked', () => {
  const cutOffAfter = watching('a', { b: 60_000 });
  expect([cutOffAfter(60_000, { voters: 'bcd' }), cutOffAfter(5_100), cutOffAfter(100)]).toEqual(['', '', 'b']);
  expect([cutOffAfter(10_000, { voters: 'bcd' }), cutOffAfter(100)]).toEqual(['', '']);
});

test('a voter that had no lease itself gives the others time to get theirs, unless its gap was short', () => {
  const cutOffAfter = watching('a', { b: 60_000 });
  expect(cutOffAfter(6_000)).toBe('b');
  expect([cutOffAfter(1_000, { holdsLease: false }), cutOffAfter(100)]).toEqual(['', 'b']);
  expect([cutOffAfter(4_000, { holdsLease: false }), cutOffAfter(5_000), cutOffAfter(200)]).toEqual(['', '', 'b']);
});

test('a voter waits for those before it, but not for one that has no lease', () => {
  expect(watching('b', { d: 6_000 })(6_000)).toBe('');
  expect(watching('b', { d: 11_000 })(6_000)).toBe('d');
  expect(watching('b', { a: 6_000 })(6_000)).toBe('a');
});
