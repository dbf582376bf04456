import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { PeerWatch } from './peer-watch.js';

test('a peer that sends, but takes no message, is not reachable until it takes one', () => {
  const watch = new PeerWatch(new ManualClock(), () => undefined);
  watch.received('deaf');
  expect(watch.isReachable('deaf')).toBe(true);

  watch.note('deaf', 'unanswered');
  watch.received('deaf');
  expect(watch.isReachable('deaf')).toBe(false);

  watch.note('deaf', 'delivered');
  expect(watch.isReachable('deaf')).toBe(true);
});
