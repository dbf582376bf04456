import { sleep } from '@engram/kernel/node';
import { expect, test, vi } from 'vitest';
import { failure, SteppedClock, tracked } from '../../../test/stand-ins.js';
import { healthOf } from './health.js';

const statusWith = ({ isReady = true, hasQuorum = true, total = 4, withoutMajority = 0, canLoseNode, ...rest }) => ({
  node: 'a',
  ...rest,
  metrics: { isReady, hasQuorum, partitions: { total, withoutMajority }, redundancy: { canLoseNode } },
});

/** The health within 600 ms, by a router whose only link answers with `call`. */
async function healthBy(call, more = {}) {
  const [clock, links] = [new SteppedClock(), new Map([['a', { call }]])];
  const router = { connections: { links }, refusal() {}, reconnect() {}, pause: (ms) => sleep(clock, ms), ...more };
  const health = tracked(healthOf(router, clock, 600));
  await clock.pass(1_000, 250);
  return health.state;
}
const ill = { isReachable: true, hasMajority: false, canLoseNode: false };

test.each([true, false])(
  'a node is asked again until it has a majority, and says if one can be lost: %s',
  async (canLoseNode) => {
    const [call, reconnect] = [
      vi.fn(async () => statusWith({ canLoseNode, isReady: false, waitsFor: 'replicas' })),
      vi.fn(),
    ];
    call.mockImplementationOnce(() => failure('unavailable')).mockResolvedValueOnce(statusWith({ hasQuorum: false }));
    expect(await healthBy(call, { reconnect })).toEqual({ isReachable: true, hasMajority: true, canLoseNode });
    expect([call.mock.calls.length, reconnect.mock.calls.length]).toEqual([3, 2]);
  },
);

test.each([
  [{ failure: 'disk' }, 'Node a has failed: disk'],
  [{ total: 0, waitsFor: 'a map' }, 'Node a is not ready: it waits for: a map.'],
  [{ hasQuorum: false, waitsFor: 'voters' }, 'Node a is not ready: it waits for: voters.'],
  [{ hasQuorum: false }, 'Node a reaches no majority.'],
  [{ withoutMajority: 1 }, '1 of 4 partitions have no majority.'],
  [{ isReady: false }, 'Node a is stopping, or does not reach the primary of every partition.'],
])('the problem of a node with %j is: %s', async (status, problem) => {
  expect(await healthBy(async () => statusWith(status))).toEqual({ ...ill, problem });
});

test.each([
  ['No node has responded in time.', {}, 1],
  ['an outage', { outage: new Error('an outage') }, 1],
  ['another key', { refusal: () => new Error('another key') }, 0],
])('a cluster is unreachable with "%s", and a silent node is not asked twice', async (problem, router, calls) => {
  const call = vi.fn(() => new Promise(() => {}));
  expect([await healthBy(call, router), call.mock.calls.length]).toEqual([
    { ...ill, isReachable: false, problem },
    calls,
  ]);
});
