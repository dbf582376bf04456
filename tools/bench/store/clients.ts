/** The calls of the benchmark for each system, through the client that a Node.js service would use, and through a minimal one. */
import { createRequire } from 'node:module';
import { startClusterNode, type ClusterNodeOptions } from '@engram/cluster';
import { GrpcConnection, grpcMessage } from '../peers/grpc-connection.js';
import { MinimalRedis } from './minimal-redis.js';

type Call = (key: string) => Promise<unknown>;
/** A peer has no `getUnderLease`, and runs `get` in its place. */
export type Caller = Record<'set' | 'get' | 'increment', Call> & { readonly getUnderLease?: Call };

export type Target =
  | { readonly system: 'store'; readonly options: ClusterNodeOptions }
  | { readonly system: 'minimal etcd' | 'minimal redis'; readonly address: string }
  | { readonly system: 'etcd' | 'redis' | 'plain redis'; readonly address: string; readonly clientDirectory: string };

export const value = 'v'.repeat(100);
/** The result of a call whose client does not read the response. */
export const undecoded = Symbol('undecoded');

/** Returns a function that gives the caller with a number. */
export async function connect(target: Target): Promise<(caller: number) => Partial<Caller>> {
  if (target.system === 'store') return storeCallers(target.options);
  if (!('clientDirectory' in target))
    return (target.system === 'minimal etcd' ? minimalEtcdCallers : minimalRedisCallers)(target.address);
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
    getUnderLease: (key) => store.get(key, { consistency: 'lease' }),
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

/** It encodes each request, but does not decode the response. Without transactions, it cannot increment. */
async function minimalEtcdCallers(address: string): Promise<() => Partial<Caller>> {
  const open = async (method: string, ...fields: readonly string[]): Promise<Caller['get']> => {
    const connection = await GrpcConnection.open(address, `/etcdserverpb.KV/${method}`);
    return async (key) => {
      if (await connection.call(grpcMessage(...[key, ...fields].map((text) => Buffer.from(text))))) return undecoded;
      throw new Error(`etcd has refused ${method} of ${key}`);
    };
  };
  const caller = { set: await open('Put', value), get: await open('Range') };
  return () => caller;
}

function minimalRedisCallers(address: string): () => Caller {
  const redis = new MinimalRedis(address);
  return () => ({
    set: (key) => redis.replicate('SET', key, value),
    get: (key) => redis.call('GET', key),
    increment: (key) => redis.replicate('INCR', key),
  });
}

/**
 * `WAIT` blocks its connection, so each caller of a replicated Redis has its own. Under `appendfsync always`, a replica syncs
 * before it answers. `WAITAOF` would learn of that sync only from the answer after it, up to a second later.
 */
function redisCallers(load: NodeJS.Require, address: string, isReplicated: boolean): (caller: number) => Caller {
  const open = (): Caller => {
    const redis = new (load('ioredis').Redis)(`redis://${address}`, { enableAutoPipelining: !isReplicated });
    const durable = (write: Promise<unknown>): Promise<unknown> =>
      isReplicated ? Promise.all([write, redis.call('WAIT', 1, 0)]) : write;
    return {
      set: (key) => durable(redis.set(key, value)),
      get: (key) => redis.get(key),
      increment: (key) => durable(redis.incr(key)),
    };
  };
  const callers: Caller[] = [];
  return (caller) => (callers[isReplicated ? caller : 0] ??= open());
}
