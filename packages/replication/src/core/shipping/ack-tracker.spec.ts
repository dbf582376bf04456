import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { AckTracker } from './ack-tracker.js';

test('200 000 waiting writes can be taken at once', () => {
  const acks = new AckTracker();
  for (let seq = 1; seq <= 200_001; seq++)
    acks.add({ request: seq, partition: 0, seq, level: 'quorum', deadline: instant(0), rounds: 1, done: false });
  expect([acks.takeAfter(1).length, acks.size]).toEqual([200_000, 1]);
});
