/** The requests of `engram bench --workload keys`, sent to Engram, to etcd and to a bare server. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { KeyConnection, type KeyMix, type KeyRequest } from '@engram/cli/bench';
import { usedSeconds, type Target } from '../node-cost.js';
import { GrpcConnection, grpcMessage } from '../peers/grpc-connection.js';
import type { Caller, Load } from '../rounds.js';

export const place = { space: 'bench', prefix: 'user-' } as const;

/** Chooses a caller's next request. */
export type Next = () => KeyRequest;

/** Opens callers, and spreads them over the servers. */
export type Open = (servers: readonly Target[], mix: KeyMix, next: Next, count: number) => Promise<readonly Caller[]>;

export const callEngram: Open = async (servers, mix, next, count) =>
  httpCallers(servers, mix, count, async (connection) => {
    const failure = await connection.send(next());
    if (failure !== undefined && failure !== 'overloaded') throw new Error(`a request of the mix failed: ${failure}`);
    return failure === undefined;
  });

/** The client does the same work as for Engram. The one record is the wrong value for every read. */
export const callBareServer: Open = async (servers, mix, next, count) =>
  httpCallers(servers, mix, count, async (connection) => {
    const failure = await connection.send(next());
    if (failure !== undefined && failure !== 'wrong_value') throw new Error(`the baseline failed: ${failure}`);
    return true;
  });

/** Over gRPC, with etcd's default reads, which are linearizable. */
export const callEtcd: Open = async (members, mix, next, count) => {
  const callers = await Promise.all(members.map((member) => etcdCaller(member, mix, next)));
  return Array.from({ length: count }, (_, at) => callers[at % callers.length]!);
};

/** Inserts the keys that the mix reads and updates. */
export async function loadKeys(open: Open, servers: readonly Target[], mix: KeyMix, count: number): Promise<void> {
  const callers = await open(servers, mix, () => mix.insert(), count);
  await Promise.all(
    callers.map(async (caller) => {
      while (mix.written < mix.keys) if (!(await caller.ask())) throw new Error('a key could not be loaded');
    }),
  );
  for (const caller of callers) caller.close?.();
}

/** The same for Engram alone, in a third of the time. */
export async function loadKeysInBatches(servers: readonly Target[], mix: KeyMix): Promise<void> {
  const callers = Array.from({ length: 4 }, async (_, at) => {
    while (mix.written < mix.keys) await loadBatch(servers[at % servers.length]!, mix);
  });
  await Promise.all(callers);
}

async function loadBatch({ url }: Target, mix: KeyMix): Promise<void> {
  const inserts = Array.from({ length: Math.min(500, mix.keys - mix.written) }, () => mix.insert());
  const memories = inserts.map((insert) => ({
    memory_space: place.space,
    key: `${place.prefix}${insert.key}`,
    content: mix.valueOf(insert),
  }));
  const response = await fetch(`${url}/api/v1/memory/batch`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(memories),
  });
  if (!response.ok) throw new Error(`keys could not be loaded: ${await response.text()}`);
  const results = (await response.json()) as readonly { error?: { message: string } }[];
  const error = results.find((result) => result.error !== undefined)?.error;
  if (error !== undefined) throw new Error(`a key could not be loaded: ${error.message}`);
  for (const insert of inserts) mix.settle(insert, 'acknowledged');
}

export async function startBareServer(record: object): Promise<Target & { close(): void }> {
  const program = join(import.meta.dirname, 'bare-server.mjs');
  const child = spawn(process.execPath, [program, JSON.stringify(record)], {
    env: { NODE_ENV: 'production' },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const [port] = (await once(child.stdout, 'data')) as [Buffer];
  return { url: `http://127.0.0.1:${Number(port.toString())}`, pid: child.pid!, close: () => void child.kill() };
}

export function loadOf(label: string, servers: readonly Target[], open: Load['open']): Load {
  return { label, open, cpuSeconds: () => servers.reduce((sum, server) => sum + usedSeconds(server), 0) };
}

function httpCallers(
  servers: readonly Target[],
  mix: KeyMix,
  count: number,
  ask: (connection: KeyConnection) => Promise<boolean>,
): Caller[] {
  return Array.from({ length: count }, (_, at) => {
    const connection = new KeyConnection({ url: servers[at % servers.length]!.url }, mix, place);
    return { ask: () => ask(connection), close: () => connection.close() };
  });
}

async function etcdCaller({ url }: Target, mix: KeyMix, next: Next): Promise<Caller> {
  const reads = await GrpcConnection.open(url, '/etcdserverpb.KV/Range');
  const puts = await GrpcConnection.open(url, '/etcdserverpb.KV/Put');
  return {
    async ask() {
      const request = next();
      const key = Buffer.from(`${place.prefix}${request.key}`);
      if (request.kind === 'read') {
        const response = await reads.respond(grpcMessage(key));
        if (response !== undefined && !mix.isRight(request, response.toString('latin1')))
          throw new Error('etcd returned a wrong value');
        return response !== undefined;
      }
      const isStored = await puts.call(grpcMessage(key, Buffer.from(mix.valueOf(request))));
      mix.settle(request, isStored ? 'acknowledged' : 'unknown');
      return isStored;
    },
    close() {
      reads.close();
      puts.close();
    },
  };
}
