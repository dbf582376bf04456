/** Three processes each call nodes of `openCluster`, etcd, and Redis with two replicas, in turns. Then a large store runs beside a small one. */
import type { ChildProcess } from 'node:child_process';
import { parseArgs } from 'node:util';
import { missing } from '../../e2e/harness/local-servers.js';
import { cpuMsOf, Lab, type Backend } from '../application/lab.js';
import { ask } from '../ask.js';
import { etcdSystem } from '../peers/etcd-system.js';
import { PeerCluster } from '../peers/peer-cluster.js';
import { residentBytes } from '../process-facts.js';
import { median, pairedRatio } from '../ratio.js';
import { runIsolated } from '../run-isolated.js';
import { value } from './clients.js';
import type { Load, Measured } from './service.js';

interface System {
  readonly clients: readonly ChildProcess[];
  readonly servers: readonly Pick<ChildProcess, 'pid'>[];
}

/** CPU times are per call: of all processes, and of the busiest server. */
type Run = Measured & { readonly cpuMicros: number; readonly busiestMicros: number };
/** A load, and the figures that it gives, by their titles. */
type Rows = readonly [Load, Readonly<Record<string, keyof Run>>];

const parts = { peers: comparePeers, nodes: compareNodes, sizes: compareSizes };
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    only: { type: 'string', default: Object.keys(parts).join() },
    keys: { type: 'string', default: '1000000' },
    'warm-up': { type: 'string', default: '80000' },
    isolated: { type: 'boolean', default: false },
  },
});
const [rounds, warmUpCalls] = [Number(values.rounds), Number(values['warm-up'])];
const [fewKeys, manyKeys] = [1_000, Number(values.keys)];
const chosen = values.only.split(',') as (keyof typeof parts)[];
const hasValidCounts = [rounds, warmUpCalls, manyKeys - fewKeys].every((count) => Number.isInteger(count) && count > 0);
if (!hasValidCounts || manyKeys > 1e6 || !chosen.every((part) => Object.hasOwn(parts, part)))
  throw new Error(
    'npm run bench -- store [--only peers,nodes,sizes] [--rounds 5] [--warm-up 80000] [--keys 1000000], with more than 1000 keys and at most a million',
  );

const sets: Load = { verb: 'set', callers: 64, keys: fewKeys };
const manySets: Rows = [
  sets,
  {
    'sets per second, 64 callers': 'perSecond',
    'CPU per set in µs, clients included': 'cpuMicros',
    'CPU per set in µs, on the busiest server': 'busiestMicros',
  },
];
const loneSets: Rows = [{ ...sets, callers: 1 }, { 'p50 of a set in ms, one caller': 'p50Ms' }];

if (values.isolated) {
  const lab = new Lab();
  for (const part of chosen) await parts[part](lab).finally(() => lab.endAll());
} else await runIsolated();

async function comparePeers(lab: Lab): Promise<void> {
  if (missing('etcd')) throw new Error(missing('etcd'));
  const etcd = await PeerCluster.start(await etcdSystem(lab, [], 3));
  try {
    const [urls, leader] = [etcd.servers.map(({ url }) => url), (await etcd.victim(0)).at];
    const { backend, servers } = await lab.redis('synced');
    const peers = {
      "etcd's leader": await withClients(lab, etcd.servers, () => urls[leader]!),
      'any member of etcd': await withClients(lab, etcd.servers, (at) => urls[at]!),
      Redis: await withClients(lab, servers, () => backend),
    };
    const store = await startStore(lab);
    await printTable({ store, ...peers }, [
      manySets,
      loneSets,
      [{ ...sets, verb: 'get' }, { 'gets per second, 64 callers': 'perSecond' }],
      [{ ...sets, verb: 'getUnderLease' }, { "the same with `consistency: 'lease'`": 'perSecond' }],
    ]);
    await printTable({ store, Redis: peers.Redis }, [
      [{ ...sets, verb: 'increment', keys: 1 }, { 'increments of one key per second, 64 callers': 'perSecond' }],
    ]);
  } finally {
    await etcd.close();
  }
}

async function compareNodes(lab: Lab): Promise<void> {
  const [five, three] = await Promise.all([startStore(lab, 5), startStore(lab)]);
  await printTable({ 'five nodes': five, 'three nodes': three }, [manySets, loneSets]);
}

/** The large store writes so much in one go that it rewrites all its checkpoints. The small one runs before and after it. */
async function compareSizes(lab: Lab): Promise<void> {
  const [small, large] = [await startStore(lab), await startStore(lab)];
  const ramBytes = (): number => median(large.servers.map(({ pid }) => residentBytes(pid!).total));
  const before = ramBytes();
  await measure(large, { ...sets, callers: 3_000, keys: manyKeys });
  const calls = Math.ceil(manyKeys / 2);
  const first = await measure(small, { ...sets, calls: calls / 4 });
  const many = await measure(large, { ...sets, keys: manyKeys, calls });
  const overhead = (ramBytes() - before) / manyKeys - 'key0000000'.length - value.length;
  const last = await measure(small, { ...sets, calls: calls / 4 });
  console.log('\n| keys | sets per second | CPU per set in µs | longest set in ms |\n|--:|--:|--:|--:|');
  for (const run of [first, many, last]) {
    const row = [run === many ? manyKeys : fewKeys, run.perSecond, run.cpuMicros, run.longestMs];
    console.log(`| ${row.map(Math.round).join(' | ')} |`);
  }
  console.log(
    `sets with ${manyKeys} keys ÷ with ${fewKeys}: ${((2 * many.perSecond) / (first.perSecond + last.perSecond)).toFixed(2)}`,
  );
  console.log(`resident memory of a node per key, beyond its bytes: ${overhead.toFixed(0)} bytes`);
}

/** Prints the figures of the first system, and their ratios to those of the others. A first round warms up. */
async function printTable(systems: Readonly<Record<string, System>>, table: readonly Rows[]): Promise<void> {
  const names = Object.keys(systems);
  console.log(`\n| | ${names.join(' | ÷ ')} |\n|---|${'--:|'.repeat(names.length)}`);
  for (const [load, rows] of table) {
    const runs = names.map((): Run[] => []);
    for (let round = 0; round <= rounds; round++)
      for (const [at, system] of Object.values(systems).entries())
        runs[at]!.push(await measure(system, { ...load, seconds: load === sets ? 1.5 : 0.5 }));
    for (const [title, figure] of Object.entries(rows)) {
      const [own, ...others] = runs.map((each) => each.slice(1).map((run) => run[figure]));
      const ratios = others.map((other) => pairedRatio(own!, other).value.toFixed(2));
      console.log(`| ${title} | ${median(own!).toFixed(figure === 'p50Ms' ? 2 : 0)} | ${ratios.join(' | ')} |`);
    }
  }
}

async function measure({ clients, servers }: System, load: Load): Promise<Run> {
  const cpuMs = (): number[] => [...servers, ...clients].map((each) => cpuMsOf([each]));
  const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each);
  const before = cpuMs();
  const all = await Promise.all(clients.map((client, own) => ask<Measured>(client, { load, own })));
  const calls = sum(all.map((each) => each.calls));
  const micros = cpuMs().map((ms, at) => (1_000 * (ms - before[at]!)) / calls);
  return {
    calls,
    perSecond: sum(all.map((each) => each.perSecond)),
    p50Ms: all[0]!.p50Ms,
    longestMs: Math.max(...all.map((each) => each.longestMs)),
    cpuMicros: sum(micros),
    busiestMicros: Math.max(...micros.slice(0, servers.length)),
  };
}

async function startStore(lab: Lab, nodes = 3): Promise<System> {
  const { backend, servers } = await lab.plainNodes(nodes);
  return withClients(lab, servers, () => backend, warmUpCalls);
}

/** Writes every key, and then so often that the code is compiled. */
async function withClients(
  lab: Lab,
  servers: System['servers'],
  backendOf: (at: number) => Backend,
  calls = warmUpCalls / 10,
): Promise<System> {
  const system = { servers, clients: [0, 1, 2].map((at) => lab.start('store', backendOf(at))) };
  await Promise.all(system.clients.map((client) => ask(client)));
  await measure(system, sets);
  await measure(system, { ...sets, calls });
  return system;
}
