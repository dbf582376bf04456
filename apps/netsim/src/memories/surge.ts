/** More requests than the nodes admit. Simulated work takes no CPU time, so the nodes get small limits instead of thousands of requests. */
import type { Clients } from '../model/clients.js';
import type { MemoryCluster } from './cluster.js';

const surges = 3;
const extraClients = 30;
const movesOfSurge = 60;

/** Causes a few surges within `forMs`. Resolves when their clients have their responses. */
export async function surge(cluster: MemoryCluster, clients: Clients, forMs: number): Promise<void> {
  const random = cluster.world.random('surge');
  const halfMs = Math.ceil(forMs / surges / 2);
  const crowds: Promise<void>[] = [];
  while (crowds.length < surges) {
    await cluster.sleep(1 + random.below(halfMs));
    // With the short times requests are refused, and with the long ones they wait through a fault.
    const limits = {
      requestsLeast: 1,
      runMs: 1,
      waitMs: crowds.length === 1 ? 300 : 2,
      stalledMs: random.pick([25, 500]),
    };
    for (const process of cluster.running) process.limitQueues(limits);
    let moves = 0;
    crowds.push(clients.work(extraClients, 5, () => moves++ >= movesOfSurge));
    await cluster.sleep(halfMs);
    for (const process of cluster.running) process.limitQueues(undefined);
  }
  await Promise.all(crowds);
}
