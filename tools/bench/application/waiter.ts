/** A process whose reads wait for servers that are gone. It answers each message with their number. */
import type { Backend } from './lab.js';

const backend: Backend = JSON.parse(process.argv[2]!);

async function open(): Promise<(key: string) => Promise<unknown>> {
  const ignore = (): void => undefined;
  if (typeof backend === 'string') {
    const client = await (await import('@redis/client')).createClient({ url: backend }).on('error', ignore).connect();
    return (key) => client.get(key);
  }
  const log = { info: ignore, warn: ignore, error: console.error };
  const cluster = (await import('@engram/cluster')).openCluster({ ...backend, log });
  const store = cluster.store();
  await cluster.ready();
  return (key) => store.get(key, { timeoutMs: 300_000 });
}

const get = await open();
let waiting = 0;
await get('key');
process.on('disconnect', () => process.exit());
process.on('message', ({ reads }: { readonly reads: number }) => {
  waiting += reads;
  for (let at = 0; at < reads; at++) void get(`key${at}`).finally(() => waiting--);
  process.send!(waiting);
});
process.send!(waiting);
