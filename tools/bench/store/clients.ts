/** The three calls of the benchmark for each system, through the client that a Node.js service would use. */
import { createRequire } from 'node:module';
import { startClusterNode, type ClusterNodeOptions } from '@engram/cluster';

export type Caller = Record<'set' | 'get' | 'increment', (key: string) => Promise<unknown>>;

export type Target =
  | { readonly system: 'store'; readonly options: ClusterNodeOptions }
  | { readonly system: 'etcd' | 'redis' | 'plain redis'; readonly address: string; readonly clientDirectory: string };

export const value = 'v'.repeat(100);

/** Returns a function that gives the caller with a number. */
export async function connect(target: Target): Promise<(caller: number) => Caller> {
  if (target.system === 'store') return storeCallers(target.options);
  const load = createRequire(`${target.clientDirectory}/`);
  return target.system === 'etcd'
    ? etcdCallers(load, target.address)
    : redisCallers(load, target.address, target.system === 'redis');
}

async function storeCallers(options: ClusterNodeOptions): Promise<() => Caller> {
  const node = await startClusterNode({ ...options, log: { info() {}, warn() {}, error: console.error } });
  await node.ready();
  const store = node.store();
  return () => ({
    set: (key) => store.set(key, value),
    get: (key) => store.get(key),
    increment: (key) => store.increment(key),
  });
}

function etcdCallers(load: NodeJS.Require, address: string): () => Caller {
  const etcd = new (load('etcd3').Etcd3)({ hosts: address });
  // A transaction that fails returns the present value for the next one.
  const increment = async (key: string): Promise<void> => {
    for (let [present] = (await etcd.get(key).exec()).kvs; ; ) {
      const { succeeded, responses } = await etcd
        .if(key, 'Mod', '==', present?.mod_revision ?? 0)
        .then(etcd.put(key).value(Number(present?.value ?? 0) + 1))
        .else(etcd.get(key))
        .commit();
      if (succeeded) return;
      [present] = responses[0].response_range.kvs;
    }
  };
  return () => ({ set: (key) => etcd.put(key).value(value).exec(), get: (key) => etcd.get(key).string(), increment });
}

/** `WAITAOF` blocks its connection until a majority has synced, so each caller of a replicated Redis has its own. */
function redisCallers(load: NodeJS.Require, address: string, isReplicated: boolean): (caller: number) => Caller {
  const open = (): Caller => {
    const redis = new (load('ioredis').Redis)(`redis://${address}`, { enableAutoPipelining: !isReplicated });
    const durable = (write: Promise<unknown>): Promise<unknown> =>
      isReplicated ? Promise.all([write, redis.call('WAITAOF', 1, 1, 0)]) : write;
    return {
      set: (key) => durable(redis.set(key, value)),
      get: (key) => redis.get(key),
      increment: (key) => durable(redis.incr(key)),
    };
  };
  const callers: Caller[] = [];
  return (caller) => (callers[isReplicated ? caller : 0] ??= open());
}
