import { openCluster } from '@engram/cluster';
import { afterAll, expect, test } from 'vitest';
import { simulateService } from '../index.js';
import { stopLingering } from './ambient/ambient.js';

afterAll(stopLingering);

test('a process that closes its cluster can open it again, on the same ports and with its data', async () => {
  const key = Buffer.alloc(32, 7).toString('base64');
  const service = {
    async start({ peers }) {
      const counts: number[] = [];
      for (const directory of ['data', './data/']) {
        const cluster = openCluster({ peers, key, directory, partitions: 1 });
        await cluster.ready();
        counts.push(await cluster.store().increment('starts'));
        await cluster.close();
      }
      return { counts };
    },
    invariant: ([{ counts }]) => counts.join() === '1,2',
  };
  expect(await simulateService(() => service, { seeds: 1, nodes: 1, faults: [], durationMs: 1_000 })).toHaveLength(1);
});
