import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { RenewedLeases } from './renewed-leases.js';

test.each([
  [2_500, 'b', 3_000, 0],
  [2_501, 'b', 3_000, 2_501],
  [2_501, 'c', 3_000, 0],
  [3_000, 'b', 5_999, 1],
  [3_000, 'b', 6_000, 0],
  [3_001, 'b', 4_000, 0],
])(
  'if b saw a lease run at 0 and %i ms, and %s sees it expired at %i ms, it counts for %i ms more',
  (runningMs, voter, expiredMs, leftMs) => {
    const leases = new RenewedLeases();
    const state = (runsOutInMs) => ({ kind: 'state', attempt: 1, node: 'a', runsOutInMs });
    for (const ms of [0, runningMs]) expect(leases.weigh('b', state(1), instant(ms * 1_000))).toEqual(state(1));
    expect(leases.weigh(voter, state(0), instant(expiredMs * 1_000))).toEqual(state(leftMs));
  },
);
