/** The calls of the benchmark. The peers get minimal clients, because their usual ones would take the cores from their servers. */
import type { Backend } from '../application/lab.js';
import { GrpcConnection, grpcMessage } from '../peers/grpc-connection.js';
import { MinimalRedis } from './minimal-redis.js';

type Call = (key: string) => Promise<unknown>;
/** A peer has no `getUnderLease`, and runs `get` in its place. */
export type Caller = Record<'set' | 'get' | 'increment', Call> & { readonly getUnderLease?: Call };

export const value = 'v'.repeat(100);
/** The result of a call whose client does not read the response. */
export const undecoded = Symbol('undecoded');

export async function connect(backend: Backend): Promise<Partial<Caller>> {
  if (typeof backend === 'string') return backend.startsWith('redis:') ? redisCaller(backend) : etcdCaller(backend);
  const cluster = (await import('@engram/cluster')).openCluster(backend);
  await cluster.ready();
  const store = cluster.store();
  // The peers' clients never give up either. A stall then shows in the figures, and does not end the run.
  const patient = { timeoutMs: 120_000 };
  return {
    set: (key) => store.set(key, value, patient),
    get: (key) => store.get(key),
    getUnderLease: (key) => store.get(key, { consistency: 'lease' }),
    increment: (key) => store.increment(key),
  };
}

/** It encodes each request, but does not decode the response. Without transactions, it cannot increment. */
async function etcdCaller(url: string): Promise<Partial<Caller>> {
  const open = async (method: string, ...fields: readonly string[]): Promise<Caller['get']> => {
    const connection = await GrpcConnection.open(url, `/etcdserverpb.KV/${method}`);
    return async (key) => {
      if (await connection.call(grpcMessage(...[key, ...fields].map((text) => Buffer.from(text))))) return undecoded;
      throw new Error(`etcd has refused ${method} of ${key}`);
    };
  };
  return { set: await open('Put', value), get: await open('Range') };
}

/**
 * Under `appendfsync always`, a replica syncs before it answers `WAIT`. `WAITAOF` would learn of that sync only from the answer
 * after it, up to a second later.
 */
function redisCaller(url: string): Caller {
  const redis = new MinimalRedis(new URL(url).host);
  return {
    set: (key) => redis.replicate('SET', key, value),
    get: (key) => redis.call('GET', key),
    increment: (key) => redis.replicate('INCR', key),
  };
}
