import { setTimeout as pause } from 'node:timers/promises';
import { BenchContext, quickSizes } from '../bench-context.js';
import { createCorpus } from '../corpus.js';
import { median } from '../ratio.js';
import { engramSystem, SPACES } from './engram-system.js';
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
      await createSpaces(cluster);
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

async function createSpaces({ servers, system: { writes } }: PeerCluster): Promise<void> {
  const headers = { 'content-type': 'application/json' };
  for (const body of writes.bodies.slice(0, SPACES.length)) {
    const response = await fetch(`${servers[0]!.url}${writes.path}`, { method: 'POST', headers, body: String(body) });
    const text = await response.text();
    if (!response.ok) throw new Error(`a space could not be created: ${text}`);
  }
}
