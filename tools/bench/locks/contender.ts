/** A measured client of `openCluster`, or of the member of etcd at a URL. It does what it is sent. */
import { once } from 'node:events';
import { openCluster } from '@engram/cluster';
import type { Backend } from '../application/lab.js';
import { etcdLocks } from './etcd-client.js';

/** Take and release each name again and again, or lead and report each turn. */
export type Order = { readonly names: readonly string[]; readonly seconds: number } | { readonly leaseMs: number };

const backend: Backend = JSON.parse(process.argv[2]!);
const cluster = typeof backend === 'string' ? undefined : openCluster(backend);
await cluster?.ready();
const newCaller = cluster
  ? async (name: string) => () => cluster.lock(name, () => undefined)
  : await etcdLocks(backend as string);

process.on('message', async (order: Order) => {
  if ('leaseMs' in order)
    return cluster!.lead('jobs', ({ signal }) => (process.send!('leads'), once(signal, 'abort')), order);
  const callers = await Promise.all(order.names.map(newCaller));
  const tookMs: number[] = [];
  const startedAt = performance.now();
  await Promise.all(
    callers.map(async (lockOnce) => {
      for (let at = performance.now(); at < startedAt + order.seconds * 1_000; at = performance.now()) {
        await lockOnce();
        tookMs.push(performance.now() - at);
      }
    }),
  );
  process.send!({ tookMs, elapsedMs: performance.now() - startedAt });
});
process.send!('ready');
