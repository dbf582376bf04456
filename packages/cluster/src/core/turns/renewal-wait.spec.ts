import { expect, test } from 'vitest';
import { RenewalWait } from './renewal-wait.js';

/** The voter `a`, which has granted a lease to `b`. Times are in ms. */
function voter() {
  const b = { until: 1, isFailing: false };
  const wait = new RenewalWait({
    id: 'a',
    isFailing: (id) => id === 'b' && b.isFailing,
    lastUntil: (id) => (id === 'b' ? b.until : 1),
  });
  const change = (now, values = { x: '1' }, before = {}) =>
    wait.mapChanged({ roster: [{ id: 'a' }, { id: 'b' }], values }, { values: before }, now * 1_000);
  return { b, change, waitsAt: (now) => wait.isWaiting(now * 1_000) };
}

test('the third change of values waits from 100 to 600 ms after the first', () => {
  const { waitsAt, change } = voter();
  change(0, {}, { x: '1' });
  change(10, { x: '1', y: '2' }, { x: '1', y: '1' });
  change(20, { x: '1' }, { x: '1' });
  expect(waitsAt(200)).toBe(false);
  change(30);
  expect([99, 100, 599, 600].map((now) => waitsAt(now))).toEqual([false, true, true, false]);
});

test.each([{ until: 2 }, { isFailing: true }])('a renewal or a failure ends the wait: %j', (news) => {
  const { b, waitsAt, change } = voter();
  for (const now of [0, 0, 0]) change(now);
  Object.assign(b, news);
  expect(waitsAt(100)).toBe(false);
});

test.each([
  [4_999, 1, false],
  [5_000, 1, true],
  [1_000, 2, true],
])('a burst %i ms later, under lease %i, waits again: %s', (later, until, waits) => {
  const { b, waitsAt, change } = voter();
  change(0);
  b.until = until;
  for (const now of [later, later, later]) change(now);
  expect(waitsAt(later + 100)).toBe(waits);
});
