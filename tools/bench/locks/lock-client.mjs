/** One of three measured processes: a node of the cluster, or a client of one member of etcd. It runs the loads that it is sent. */
import { startClusterNode } from '@engram/cluster';

const { etcdUrl, ...options } = JSON.parse(process.argv[2]);
const newCaller = await (etcdUrl === undefined ? engram() : (await import('./etcd-client.ts')).etcdLocks(etcdUrl));

process.on('message', async ({ names, seconds }) => {
  const callers = await Promise.all(names.map(newCaller));
  const tookMs = [];
  const startedAt = performance.now();
  await Promise.all(
    callers.map(async (lockOnce) => {
      for (let at = performance.now(); at < startedAt + seconds * 1_000; at = performance.now()) {
        await lockOnce();
        tookMs.push(performance.now() - at);
      }
    }),
  );
  process.send({ tookMs, elapsedMs: performance.now() - startedAt });
});
process.on('disconnect', () => process.exit());
process.send('ready');

async function engram() {
  const log = { info() {}, warn() {}, error: console.error };
  const node = await startClusterNode({ ...options, log }, { apply() {}, snapshot: () => [], merge() {} });
  await node.ready();
  return (name) => () => node.lock(name, () => undefined);
}
