import { expect, test } from 'vitest';
import { failure, hostOn, SteppedClock } from '../../../test/stand-ins.js';
import { AgreedClock } from './agreed-clock.js';

/** Each peer is how far its clock is ahead, or the code of its error. This node's clock is set ahead by 50 ms after the start. */
function among(peers, delayMs = 0) {
  const [clock, asked] = [new SteppedClock(), []];
  let aheadMs = 0;
  clock.advance(1_000);
  const swim = {
    name: 'self',
    host: hostOn(clock, { wallClockMs: () => 1e6 + clock.ms + aheadMs }),
    members: { reachable: ['self', ...peers].map((name) => ({ name })) },
    handle: (answer) => (swim.answer = answer),
    async request(peer) {
      asked.push(clock.ms - 1_000);
      clock.advance(delayMs);
      return typeof peer === 'number' ? `${1e6 + clock.ms + peer}` : failure(peer);
    },
  };
  const agreed = AgreedClock.of(swim);
  aheadMs = 50;
  return { clock, swim, asked, agreed };
}

test.each([
  [[], 0, 50],
  [[900, 70], 0, 70],
  [[20], 0, 20],
  [[-20], 0, 0],
  [[1, 2, 3, 4, 90, 90], 0, 3],
  [['route_not_found'], 0, 50],
  [['unavailable'], 0, 0],
  [[Infinity], 0, 0],
  [[20], 500, 20],
  [[20], 501, 0],
])('peers %j that answer after %i ms agree on %i', async (peers, delayMs, expected) => {
  const { clock, agreed } = among(peers, delayMs);
  expect((await agreed.now()) - 1e6 - clock.ms).toBe(expected);
});

test('a node has one such clock, tells its own time, and asks ever less often until it stops', async () => {
  const [{ clock, swim, asked, agreed }, stopping] = [among([0]), new AbortController()];
  expect([AgreedClock.of(swim) === agreed, swim.answer()]).toEqual([true, '1001050']);
  void agreed.follow(stopping.signal);
  await clock.pass(2_000, 250);
  stopping.abort();
  await clock.pass();
  expect([asked, clock.pending]).toEqual([[0, 250, 750, 1_750], 0]);
});
