/** A process that reads one key, reports when it had the answer, and then does what it is sent. */
import type { Backend } from './lab.js';

export type Task = { readonly fill: number } | { readonly addClients: number } | { readonly callForMs: number };

interface Keys {
  get(key: string): Promise<unknown>;
  set(key: string, value: string): Promise<unknown>;
}

const backend: Backend = JSON.parse(process.argv[2]!);

async function open(): Promise<Keys> {
  // The core of node-redis starts faster than the whole package.
  if (typeof backend === 'string') return (await import('@redis/client')).createClient({ url: backend }).connect();
  return (await import('@engram/cluster')).openCluster(backend).store();
}

const store = await open();
await store.get('key');
process.send!(performance.now());
process.on('disconnect', () => process.exit());
process.on('message', async (task: Task) => process.send!(await perform(task)));

/** Resolves to the longest call, in milliseconds. */
async function perform(task: Task): Promise<number> {
  const keys = (length: number): string[] => Array.from({ length }, (_, at) => `key${at}`);
  let longestMs = 0;
  if ('fill' in task) await Promise.all(keys(task.fill).map((key) => store.set(key, 'v'.repeat(100))));
  else if ('addClients' in task)
    for (let count = 0; count < task.addClients; count++) {
      const client = await open();
      await Promise.all(keys(20).map((key) => client.get(key)));
    }
  else
    for (let at = 0, endsAt = performance.now() + task.callForMs; performance.now() < endsAt; at++) {
      const beganAt = performance.now();
      await store.set(`key${at % 1_000}`, 'w');
      longestMs = Math.max(longestMs, performance.now() - beganAt);
    }
  return longestMs;
}
