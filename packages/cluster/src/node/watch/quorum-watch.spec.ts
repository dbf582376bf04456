import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { QuorumWatch } from './quorum-watch.js';

test.each([
  [true, false, true],
  [false, true, true],
  [false, false, false],
])('a node that holds a lease (%s) or hears a majority (%s) has a quorum: %s', (holds, hears, expected) => {
  const core = { holdsLease: () => holds, hearsMajority: () => hears };
  expect(new QuorumWatch({ core }, new ManualClock()).hasQuorum()).toBe(expected);
});

test('a quorum outlasts each lost lease by three seconds', () => {
  const clock = new ManualClock();
  const watch = new QuorumWatch({}, clock);
  for (let losses = 0; losses < 2; losses++) {
    watch.leaseChanged(true);
    watch.leaseChanged(false);
    expect([0, 2_999, 1].map((ms) => (clock.advance(ms), watch.hasQuorum()))).toEqual([true, true, false]);
  }
});

test('a quorum has no gap between the end of a lease and the report of that', () => {
  const clock = new ManualClock();
  const watch = new QuorumWatch({ core: { holdsLease: () => false, hearsMajority: () => false } }, clock);
  watch.leaseChanged(true);
  clock.advance(800);
  expect(watch.hasQuorum()).toBe(true);
});
