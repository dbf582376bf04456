// A job that runs on one node at a time. When that node dies, hangs or is cut off, another takes over.
// It needs a majority of the nodes: two of three.
//
//   npx tsx singleton-job.ts OWN_PORT OTHER_PORTS...
import { setTimeout as sleep } from 'node:timers/promises';
import { startClusterNode } from '@engram/cluster';

const ports = process.argv.slice(2);
const [own = '7101'] = ports;

// The job keeps no state in the cluster, so there is nothing to replicate.
const noState = { apply() {}, snapshot: () => [], merge() {} };
const node = await startClusterNode(
  {
    id: `worker-${own}`,
    dataDirectory: `data/${own}`,
    listen: `127.0.0.1:${own}`,
    join: ports.map((port) => `127.0.0.1:${port}`),
  },
  noState,
);
process.once('SIGINT', () => void node.leave());

console.log(`worker-${own} waits for its turn`);
await node.lead('reports', async ({ signal, token }) => {
  for (let step = 1; !signal.aborted; step++) {
    // A process can pause right after the check. So send the token with each write, and let the
    // database refuse one that is lower than the highest it has seen.
    console.log(`token ${token}: report ${step}`);
    await sleep(200);
  }
  console.log(`token ${token}: stopped`);
});
