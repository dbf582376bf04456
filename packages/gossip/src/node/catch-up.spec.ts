import { setImmediate as nextTurn } from 'node:timers/promises';
import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { CatchUp } from './catch-up.js';

/** The second in which the wait for the peers `a` and `b` ends. */
async function endOf(eachSecond: (catchUp: CatchUp, second: number) => void): Promise<number> {
  const clock = new ManualClock();
  const catchUp = new CatchUp(['a', 'b'], clock);
  for (let second = 1; ; second += 1) {
    clock.advance(1_000);
    eachSecond(catchUp, second);
    if (await Promise.race([catchUp.ended.then(() => true), nextTurn()])) return second;
  }
}

test('the wait lasts while further keys arrive, until every peer is done', async () => {
  const second = await endOf((catchUp, second) => {
    catchUp.received([{ key: `${second}` }]);
    catchUp.doneWith(second === 9 ? 'b' : 'a');
  });
  expect(second).toBe(9);
});

test('silent peers, a key that keeps changing and endless new keys do not hold a map up for good', async () => {
  expect(await endOf(() => undefined)).toBe(2);
  expect(await endOf((catchUp) => catchUp.received([{ key: 'hot' }]))).toBe(3);
  expect(await endOf((catchUp, second) => catchUp.received([{ key: `${second}` }]))).toBe(30);
});
