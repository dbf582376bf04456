/** YCSB's mix of reads, updates and inserts by key: on one node beside a bare server, and on three beside etcd. */
import { KeyMix } from '@engram/cli/bench';
import { missing } from '../../e2e/harness/local-servers.js';
import type { BenchContext } from '../bench-context.js';
import type { Figure, Finding, Rows } from '../figure.js';
import { callBareServer, callEngram, callEtcd, loadKeys, loadOf, place, startBareServer } from '../key-mix/loads.js';
import type { Next, Open } from '../key-mix/loads.js';
import type { Target } from '../node-cost.js';
import { engramSystem, primariesOf } from '../peers/engram-system.js';
import { etcdSystem } from '../peers/etcd-system.js';
import { PeerCluster } from '../peers/peer-cluster.js';
import { CONNECTIONS } from '../peers/write-loads.js';
import { inTurns, ratioOf, Series } from '../rounds.js';

export const keyMixParts = ['one', 'three'] as const;

const KEYS = 20_000;

/** A system with its loaded keys. */
interface Side {
  readonly name: string;
  readonly servers: readonly Target[];
  readonly open: Open;
  readonly mix: KeyMix;
}

export async function measureKeyMix(world: BenchContext, parts: readonly string[]): Promise<Figure> {
  const missingEtcd = parts.includes('three') ? missing('etcd') : undefined;
  const rows: Rows[] = [];
  if (parts.includes('one')) rows.push(await onOneNode(world));
  if (parts.includes('three')) rows.push(await onThreeNodes(world, missingEtcd === undefined));
  return {
    name: 'key-mix',
    title: `70 % reads, 25 % updates and 5 % inserts by ${CONNECTIONS} callers, among ${KEYS} keys of one space`,
    bars: rows.flatMap(({ bars }) => bars),
    findings: rows.flatMap(({ findings }) => findings),
    notes: [
      ...(missingEtcd === undefined ? [] : [`${missingEtcd}. So Engram was measured alone.`]),
      'All servers and the load share this machine. The client is that of `engram bench --workload keys`, and checks every read. etcd is called over gRPC.',
    ],
  };
}

async function onOneNode(world: BenchContext): Promise<Rows> {
  const cluster = await PeerCluster.start(await engramSystem(world, 1));
  const engram = await loaded('1 × Engram', cluster.servers, callEngram);
  const response = await fetch(
    `${cluster.servers[0]!.url}/api/v1/keyed-memory?space=${place.space}&key=${place.prefix}0`,
  );
  const server = await startBareServer((await response.json()) as object);
  try {
    const bare = await loaded('node:http', [server], callBareServer);
    const baseline = seriesOf(bare, 'one record', () => bare.mix.read());
    const reads = seriesOf(engram, 'reads', () => engram.mix.read());
    const mixed = seriesOf(engram, 'the mix', () => engram.mix.next());
    const puts = putsOn(engram);
    const all = [baseline, reads, mixed, puts.ofOne, puts.ofMany];
    await measure(world, all);
    const meanMs = mixed.perSecond.map((rate) => (1_000 * CONNECTIONS) / rate);
    return {
      bars: all.map((series) => series.bar()),
      findings: [
        ratioOf('reads ÷ node:http', reads.perSecond, baseline.perSecond, '/s', { atLeast: 0.65 }),
        ratioOf('the mix ÷ node:http', mixed.perSecond, baseline.perSecond, '/s', { atLeast: 0.35 }),
        ratioOf('the mix, p99 ÷ mean', mixed.p99Ms, meanMs, 'ms', { atMost: 5 }),
        hotKeyRatio('one node', puts),
        baseline.callersShare(),
        mixed.callersShare(),
      ],
    };
  } finally {
    server.close();
    await cluster.close();
  }
}

async function onThreeNodes(world: BenchContext, hasEtcd: boolean): Promise<Rows> {
  const nodes = await PeerCluster.start(await engramSystem(world, 3));
  const members = hasEtcd ? await PeerCluster.start(await etcdSystem(world, [], 3)) : undefined;
  try {
    const engram = await loaded('3 × Engram', nodes.servers, callEngram);
    const [primary] = await primariesOf(nodes.servers[0]!, [place.space]);
    const ours = mixesOn(engram, nodes.servers[primary!]!);
    const puts = putsOn(engram, [nodes.servers[primary!]!]);
    const etcd = members && (await loaded('3 × etcd', members.servers, callEtcd));
    const theirs = members === undefined ? [] : mixesOn(etcd!, members.servers[(await members.victim(0)).at]!);
    const all = [...ours, ...theirs, puts.ofOne, puts.ofMany];
    await measure(world, all);
    const compared = theirs.flatMap((series, at) => [
      ratioOf(`${routes[at]}, rate ÷ etcd`, ours[at]!.perSecond, series.perSecond, '/s', { atLeast: 1 }),
      ratioOf(`${routes[at]}, p99 ÷ etcd`, ours[at]!.p99Ms, series.p99Ms, 'ms', { atMost: 1.5 }),
    ]);
    return { bars: all.map((series) => series.bar()), findings: [...compared, hotKeyRatio('three nodes', puts)] };
  } finally {
    await Promise.all([nodes.close(), members?.close()]);
  }
}

const routes = ['the mix to the primary', 'the mix to any node'] as const;

function mixesOn(side: Side, primary: Target): Series[] {
  const next = (): ReturnType<Next> => side.mix.next();
  return [seriesOf(side, routes[0], next, [primary]), seriesOf(side, routes[1], next)];
}

function putsOn(side: Side, called = side.servers): Record<'ofOne' | 'ofMany', Series> {
  let sent = 0;
  return {
    ofOne: seriesOf(side, 'puts of one key', () => side.mix.update(0), called),
    ofMany: seriesOf(side, 'puts of many keys', () => side.mix.update(sent++ % KEYS), called),
  };
}

function hotKeyRatio(where: string, { ofOne, ofMany }: Record<'ofOne' | 'ofMany', Series>): Finding {
  return ratioOf(`${where}, puts of one key ÷ of many`, ofOne.perSecond, ofMany.perSecond, '/s', { atLeast: 0.8 });
}

async function loaded(name: string, servers: readonly Target[], open: Open): Promise<Side> {
  const mix = new KeyMix(KEYS);
  await loadKeys(open, servers, mix, CONNECTIONS);
  return { name, servers, open, mix };
}

function seriesOf({ name, servers, open, mix }: Side, what: string, next: Next, called = servers): Series {
  const load = loadOf(`${name}, ${what}`, servers, (count) => open(called, mix, next, count));
  return new Series(load, CONNECTIONS);
}

async function measure(world: BenchContext, all: readonly Series[]): Promise<void> {
  const { rounds, roundMs, warmUpMs } = world.sizes;
  for (const series of all) await series.warmUp(warmUpMs);
  await inTurns(world, all, rounds, (series) => series.round(roundMs));
}
