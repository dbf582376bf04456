/** Three processes call their store, three members of etcd, Redis with two replicas, and one plain Redis, in turns. Then a large store runs beside a small one. */
import { fork, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { delimiter, join } from 'node:path';
import { parseArgs } from 'node:util';
import { generateKey } from '@engram/swim';
import { endWithThisProcess } from '../../e2e/harness/end-with-this-process.js';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { installFromConda } from '../../e2e/orchestrators/install.js';
import { installTool } from '../../workspace/node-versions.mjs';
import { ask } from '../ask.js';
import { BenchContext, quickSizes } from '../bench-context.js';
import { createCorpus } from '../corpus.js';
import { etcdSystem } from '../peers/etcd-system.js';
import { PeerCluster } from '../peers/peer-cluster.js';
import { median, pairedRatio } from '../ratio.js';
import { runIsolated } from '../run-isolated.js';
import { value, type Target } from './clients.js';
import type { Load, Measured } from './service.js';

type Service = readonly ChildProcess[];

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    only: { type: 'string' },
    keys: { type: 'string', default: '1000000' },
    isolated: { type: 'boolean', default: false },
  },
});
const [rounds, manyKeys, fewKeys] = [Number(values.rounds), Number(values.keys), 1_000];
const hasValidKeys = Number.isInteger(manyKeys) && manyKeys > fewKeys && manyKeys <= 1e6;
if (!Number.isInteger(rounds) || rounds < 1 || !hasValidKeys || ![undefined, 'peers', 'sizes'].includes(values.only))
  throw new Error(
    'npm run bench -- store [--only peers|sizes] [--rounds 3] [--keys 1000000], with more than 1000 keys and at most a million',
  );
const sets: Load = { verb: 'set', callers: 64, keys: fewKeys };
const loads: Readonly<Record<string, Load>> = {
  'sets per second, 64 callers': sets,
  'gets per second, 64 callers': { ...sets, verb: 'get' },
  'gets under the lease per second, 64 callers': { ...sets, verb: 'getUnderLease' },
  'increments of one key per second, 64 callers': { verb: 'increment', callers: 64, keys: 1 },
  'p50 of a set in ms, one caller': { ...sets, callers: 1 },
};
const installClients = async () =>
  [await installTool('etcd3', '1.1.2'), await installTool('ioredis', '6.2.0')] as const;
const children: ChildProcess[] = [];

if (values.isolated) {
  if (values.only !== 'sizes') await inWorld(comparePeers);
  if (values.only !== 'peers') await inWorld(compareSizes);
} else {
  if (values.only !== 'sizes') {
    await installClients();
    const programs = installFromConda('store-peers', { etcd: 'etcd', 'redis-server': 'redis-server>=7.2' });
    process.env['PATH'] = `${programs}${delimiter}${process.env['PATH']}`;
  }
  await runIsolated();
}

async function inWorld(compare: (world: BenchContext) => Promise<void>): Promise<void> {
  const world = new BenchContext(quickSizes, createCorpus(1, '1'), () => undefined);
  try {
    await compare(world);
  } finally {
    await endChildren();
    await world.close();
  }
}

async function comparePeers(world: BenchContext): Promise<void> {
  const [etcdClient, redisClient] = await installClients();
  const etcd = await PeerCluster.start(await etcdSystem(world, [Buffer.from(value)], 3));
  try {
    const synced = ['--appendonly', 'yes', '--appendfsync', 'always', '--repl-diskless-sync-delay', '0'];
    const [primary, plain] = [await startRedis(world, synced), await startRedis(world, [])];
    await Promise.all([1, 2].map(() => startRedis(world, [...synced, '--replicaof', ...primary.split(':')])));
    const services = [
      await startStore(world),
      await startService((at) => ({ system: 'etcd', address: etcd.servers[at]!.url, clientDirectory: etcdClient })),
      await startService(() => ({ system: 'redis', address: primary, clientDirectory: redisClient })),
      await startService(() => ({ system: 'plain redis', address: plain, clientDirectory: redisClient })),
      await startService(() => ({ system: 'minimal redis', address: primary })),
      await startService((at) => ({ system: 'minimal etcd', address: etcd.servers[at]!.url })),
    ];
    console.log(
      '| | store | ÷ etcd through etcd3 | ÷ replicated Redis | ÷ one plain Redis | ÷ replicated Redis through a minimal client | ÷ etcd through a minimal client |\n|---|--:|--:|--:|--:|--:|--:|',
    );
    for (const [title, load] of Object.entries(loads)) {
      const able = load.verb === 'increment' ? services.slice(0, -1) : services;
      const runs = await inTurns(able.map((service) => [service, load]));
      const figures = runs.map((each) => each.map(({ perSecond, p50Ms }) => (load.callers > 1 ? perSecond : p50Ms)));
      const ratios = figures.slice(1).map((peer) => pairedRatio(figures[0]!, peer).value.toFixed(2));
      console.log(`| ${title} | ${median(figures[0]!).toFixed(load.callers > 1 ? 0 : 2)} | ${ratios.join(' | ')} |`);
    }
  } finally {
    await endChildren();
    await etcd.close();
  }
}

/** The large store writes so much in one go that it rewrites all its checkpoints. The small one runs before and after it. */
async function compareSizes(world: BenchContext): Promise<void> {
  const [small, large] = [await startStore(world), await startStore(world)];
  const before = await ask<number>(large[0]!, 'heap');
  await measure(large, { ...sets, callers: 3_000, keys: manyKeys });
  const overhead = ((await ask<number>(large[0]!, 'heap')) - before) / manyKeys - 'key0000000'.length - value.length;
  const calls = Math.ceil(manyKeys / 2);
  const first = await measure(small, { ...sets, calls: calls / 4 });
  const many = await measure(large, { ...sets, keys: manyKeys, calls });
  const last = await measure(small, { ...sets, calls: calls / 4 });
  console.log(
    '| keys | sets per second | CPU of a set in µs | CPU of the longest turn in ms | longest delay of the event loop in ms |\n|--:|--:|--:|--:|--:|',
  );
  for (const [keys, run] of [
    [fewKeys, first],
    [manyKeys, many],
    [fewKeys, last],
  ] as const)
    console.log(
      `| ${[keys, run.perSecond, (1_000 * run.cpuMs) / run.calls, run.longestTurnMs, run.longestDelayMs].map(Math.round).join(' | ')} |`,
    );
  console.log(
    `sets with ${manyKeys} keys ÷ with ${fewKeys}: ${((2 * many.perSecond) / (first.perSecond + last.perSecond)).toFixed(2)}`,
  );
  console.log(`RAM per key, beyond its bytes: ${overhead.toFixed(0)} bytes`);
}

/** The first round warms up. */
async function inTurns(sides: readonly (readonly [Service, Load])[]): Promise<Measured[][]> {
  const runs = sides.map((): Measured[] => []);
  for (let round = 0; round <= rounds; round++)
    for (const [at, [service, load]] of sides.entries())
      runs[at]!.push(await measure(service, { ...load, seconds: 1.5 }));
  return runs.map((each) => each.slice(1));
}

async function measure(service: Service, load: Load): Promise<Measured> {
  const all = await Promise.all(service.map((child) => ask<Measured>(child, load)));
  const sum = (name: keyof Measured): number => all.reduce((total, each) => total + each[name], 0);
  return {
    calls: sum('calls'),
    cpuMs: sum('cpuMs'),
    perSecond: sum('perSecond'),
    p50Ms: all[0]!.p50Ms,
    longestDelayMs: Math.max(...all.map(({ longestDelayMs }) => longestDelayMs)),
    longestTurnMs: Math.max(...all.map(({ longestTurnMs }) => longestTurnMs)),
  };
}

async function startStore(world: BenchContext): Promise<Service> {
  const [seeds, keys] = [(await freePorts(3)).map((port) => `127.0.0.1:${port}`), [generateKey()]];
  return startService((at) => ({
    system: 'store',
    options: { id: `node-${at}`, dataDirectory: world.directory(), listen: seeds[at]!, join: seeds, keys },
  }));
}

/** Writes every key, so often that the code is compiled. */
async function startService(targetOf: (at: number) => Target): Promise<Service> {
  const options = { execArgv: [...process.execArgv, '--expose-gc'] };
  const service = [0, 1, 2].map((at) =>
    owned(fork(join(import.meta.dirname, 'service.ts'), [`${at}`, JSON.stringify(targetOf(at))], options)),
  );
  await Promise.all(service.map((child) => ask(child)));
  for (let pass = 0; pass < 30; pass++) await measure(service, sets);
  return service;
}

async function startRedis(world: BenchContext, flags: readonly string[]): Promise<string> {
  const [port] = await freePorts(1);
  const common = ['--bind', '127.0.0.1', '--port', `${port}`, '--dir', world.directory(), '--save', ''];
  owned(spawn('redis-server', [...common, ...flags], { stdio: 'ignore' }));
  return `127.0.0.1:${port}`;
}

function owned(child: ChildProcess): ChildProcess {
  endWithThisProcess(child);
  children.push(child);
  return child;
}

async function endChildren(): Promise<void> {
  await Promise.all(
    children
      .splice(0)
      .reverse()
      .map(async (child) => child.kill('SIGKILL') && once(child, 'exit')),
  );
}
