import { openCluster } from '@engram/cluster';
import { afterAll, expect, test } from 'vitest';
import { simulateService } from '../index.js';
import { stopLingering } from './ambient/ambient.js';

afterAll(stopLingering);

test('nodes of openCluster find their own entries in peers, and share a store with a client', async () => {
  const key = Buffer.alloc(32, 7).toString('base64');
  const service = {
    async start({ name, peers }) {
      const directory = name === 'n3' ? undefined : 'data';
      const cluster = openCluster({ peers: peers.slice(0, 2), key, directory, partitions: 1 });
      await cluster.ready();
      await cluster.store().increment('starts');
      return cluster;
    },
    invariant: async ([first]) => (await first.store().get('starts')) === 3,
  };
  expect(await simulateService(() => service, { seeds: 1, faults: [], durationMs: 1_000 })).toHaveLength(1);
});
