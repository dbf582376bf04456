import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { Shards } from './shards.js';

test('the read index and the wait for it share half of the time of a search', async () => {
  const clock = new ManualClock();
  const limitsMs: number[] = [];
  const position = { epoch: 1, seq: 1 };
  // The node is a stand-in, whose read index takes 200 ms.
  const driver = {
    map: () => ({ table: [{ primary: 'a', followers: [] }] }),
    isAlive: () => true,
    answerCall() {},
    awaitPosition: async (_, leftMs: number) => limitsMs.push(leftMs),
    progress: () => ({ position, has: () => true }),
  };
  const shards = new Shards({
    node: { id: 'a', driver, calls: { settle: (response) => response } },
    machine: { searchPartition: () => ['hit'] },
    clock,
    async repeat(timeoutMs: number) {
      limitsMs.push(timeoutMs);
      clock.advance(200);
      return position;
    },
    watched: (_, call) => call(),
  });
  const [search] = shards.list()[0].replicas;
  expect(await search('tea', { limit: 1, deadlineMs: 1_000 })).toEqual(['hit']);
  expect(limitsMs).toEqual([500, 300]);
});
