import { setTimeout as pause } from 'node:timers/promises';
import { BenchContext, quickSizes } from '../bench-context.js';
import { createCorpus } from '../corpus.js';
import { median } from '../ratio.js';
import { WriteSeries } from '../write-series.js';
import { engramSystem } from './engram-system.js';
import { longestOutage } from './outage.js';
import { PeerCluster } from './peer-cluster.js';

/** Kills a primary of the other checkout and one of this build in turn, and prints how long writes paused. */
export async function compareFailovers(other: string, rounds: number): Promise<void> {
  const world = new BenchContext(quickSizes, createCorpus(quickSizes.memories, '1'), () => undefined);
  try {
    const sides = [];
    for (const [label, from] of [
      ['the other', { checkout: other }],
      ['this', 'build'],
    ] as const) {
      const cluster = await PeerCluster.start(await engramSystem(world, 3, () => ({ from })));
      const { servers, system } = cluster;
      // Creates the spaces.
      await new WriteSeries({ label, servers, writes: system.writes, connections: 48, mayRefuse: true }).round(2_000);
      sides.push({ label, cluster, times: [] as number[] });
    }
    for (let round = 0; round < rounds; round += 1)
      for (const { cluster, times } of sides) {
        // The kill falls anywhere between two renewals of the lease.
        await pause(Math.random() * 300);
        times.push(Math.round(await longestOutage(cluster, round, 50)));
        await cluster.restartKilled();
      }
    for (const { label, times } of sides) console.log(`${label}: median ${median(times)} ms (${times.join(' ')})`);
    const [theirs, ours] = sides.map(({ times }) => median(times));
    console.log(`this ÷ the other, pause of writes: ${(ours! / theirs!).toFixed(2)}`);
  } finally {
    await world.close();
  }
}
