/** Engram beside etcd and PostgreSQL, in turns: writes, the death of a primary, and servers at rest. */
import { setTimeout as pause } from 'node:timers/promises';
import { missing } from '../../e2e/harness/local-servers.js';
import type { BenchContext } from '../bench-context.js';
import type { Figure, Finding, Rows } from '../figure.js';
import { costOf, type Cost } from '../node-cost.js';
import { engramSystem, SPACES } from '../peers/engram-system.js';
import { etcdSystem } from '../peers/etcd-system.js';
import { MEMORY_BYTES } from '../peers/memories.js';
import { longestOutage, writesPerSecondDuringOutage } from '../peers/outage.js';
import { PeerCluster } from '../peers/peer-cluster.js';
import { withPostgresLoads } from '../peers/postgres-loads.js';
import { coresPerMachine } from '../peers/projection.js';
import { CONNECTIONS, engramLoads, etcdLoads } from '../peers/write-loads.js';
import { missingPostgres } from '../postgres-server.js';
import { median, type Aim } from '../ratio.js';
import { extremes, inTurns, ratioOf, Series, type Load } from '../rounds.js';

export const peerParts = ['rate', 'client', 'tail', 'gateway', 'cores', 'one', 'rest', 'kill', 'postgres'];

/** Writes before the first round, for each round that is measured. */
const WARM_WRITES = 12_000;
const BULK_CALLERS = 6;
const TAIL_PER_SECOND = 300;

/** The same number of servers of both systems. */
interface Pair {
  readonly engram: PeerCluster;
  /** Undefined if it is not installed. */
  readonly etcd: PeerCluster | undefined;
}

export async function measurePeers(world: BenchContext, parts: readonly string[]): Promise<Figure> {
  const wants = (part: string): boolean => parts.includes(part);
  const missingEtcd = parts.every((part) => part === 'postgres') ? undefined : missing('etcd');
  const rows: Rows[] = [];
  const withPair = async (servers: number, measure: (pair: Pair) => Promise<void>): Promise<void> => {
    world.progress(`peers, starting ${servers} of each`);
    const system = await engramSystem(world, servers);
    const engram = await PeerCluster.start(system);
    let etcd: PeerCluster | undefined;
    try {
      if (missingEtcd === undefined)
        etcd = await PeerCluster.start(await etcdSystem(world, system.writes.bodies, servers));
      await measure({ engram, etcd });
    } finally {
      await Promise.all([engram.close(), etcd?.close()]);
    }
  };

  if (parts.some((part) => part !== 'one' && part !== 'postgres'))
    await withPair(3, async (pair) => {
      const { slowest, ...ofWrites } = await compareWrites(world, pair, wants);
      rows.push(ofWrites);
      if (wants('rest')) rows.push({ bars: [], findings: await compareRest(pair, 5 * world.sizes.roundMs) });
      if (wants('kill')) rows.push({ bars: [], findings: await compareKills(world, pair, slowest) });
    });
  if (wants('one')) await withPair(1, async (pair) => void rows.push(await compareOne(world, pair)));
  const withoutPostgres = wants('postgres') ? missingPostgres() : undefined;
  if (wants('postgres') && withoutPostgres === undefined) rows.push(await comparePostgres(world));
  return {
    name: 'peers',
    title: `Engram beside etcd and PostgreSQL: writes of ${MEMORY_BYTES} bytes by ${CONNECTIONS} callers to ${SPACES.length} spaces`,
    bars: rows.flatMap(({ bars }) => bars),
    findings: rows.flatMap(({ findings }) => findings),
    notes: [
      ...(missingEtcd === undefined ? [] : [`${missingEtcd}. So Engram was measured alone.`]),
      ...(withoutPostgres === undefined ? [] : [`${withoutPostgres}.`]),
      'All servers and the load share this machine. Engram and etcd have their default configuration, and acknowledge a write when a majority has it on disk. etcd is asked over gRPC, with one connection to each member, unless a row names its JSON gateway.',
      'CPU time is that of all servers. Each round of Engram ends with a recall in every space, so it includes indexing.',
    ],
  };
}

async function compareWrites(
  world: BenchContext,
  pair: Pair,
  wants: (part: string) => boolean,
): Promise<Rows & { slowest: number }> {
  const { rounds, roundMs, warmUpMs } = world.sizes;
  const ours = engramLoads(pair.engram, world.corpus);
  const theirs = pair.etcd && etcdLoads(pair.etcd, pair.engram.system.writes.bodies);
  const series = (load: Load | undefined, ...parts: string[]): Series | undefined =>
    load && parts.some(wants) ? new Series(load, CONNECTIONS) : undefined;
  const any = series(ours.any, 'rate', 'client', 'gateway');
  const direct = series(ours.direct, 'rate', 'gateway', 'cores');
  const client = series(ours.client, 'client');
  const etcdAny = series(theirs?.any, 'rate');
  const etcdDirect = series(theirs?.direct, 'rate');
  const gatewayAny = series(theirs?.gatewayAny, 'gateway');
  const gatewayDirect = series(theirs?.gatewayDirect, 'gateway');
  const closed = [gatewayDirect, direct, etcdDirect, client, any, etcdAny, gatewayAny].filter(
    (one) => one !== undefined,
  );

  world.progress('peers, warming up');
  let slowest = await warmUp(world, ours.any);
  if (theirs) slowest = Math.min(slowest, await new Series(theirs.any, CONNECTIONS).round(warmUpMs / 2));
  if (client) await warmUp(world, ours.client);
  await inTurns(world, closed, rounds, (one) => one.round(roundMs * 0.4));

  const paced = [ours.direct, theirs?.direct, ours.any, theirs?.any].map((load) => series(load, 'tail'));
  const open = paced.filter((one) => one !== undefined);
  await inTurns(world, open, Math.max(2, rounds - 1), (one) => one.paced(TAIL_PER_SECOND, roundMs * 0.75));

  const recalls = series(ours.recalls, 'cores');
  if (recalls) {
    await new Series(ours.recalls, CONNECTIONS).round(2 * warmUpMs);
    await inTurns(world, [recalls], 3, (one) => one.round(roundMs * 0.3));
  }
  return {
    slowest,
    bars: [...closed, ...open, ...(recalls ? [recalls] : [])].map((one) => one.bar()),
    findings: [
      ...rateAndCpu('to the primary ÷ etcd at its leader', direct, etcdDirect),
      ...rateAndCpu('to any node ÷ etcd', any, etcdAny),
      ...rateAndCpu('to the primary ÷ JSON gateway of the leader', direct, gatewayDirect),
      ...rateAndCpu('to any node ÷ JSON gateway', any, gatewayAny),
      ...rateAndCpu('@engram/client ÷ raw connections to any node', client, any, { atLeast: 1.2 }),
      ...latencies('to the primary ÷ etcd at its leader', paced[0], paced[1]),
      ...latencies('to any node ÷ etcd', paced[2], paced[3]),
      ...(recalls && direct ? projection(direct, recalls, await ours.memoriesPerSpace()) : []),
    ],
  };
}

/** V8 optimises after a number of calls, so a slow machine needs longer. @returns the last rate */
async function warmUp({ sizes: { rounds, warmUpMs } }: BenchContext, load: Load): Promise<number> {
  const series = new Series(load, CONNECTIONS);
  for (let round = 0; round < rounds + 2 && series.latency.summary().n < rounds * WARM_WRITES; round += 1)
    await series.round(2 * warmUpMs);
  return series.perSecond.at(-1)!;
}

async function compareOne(world: BenchContext, { engram, etcd }: Pair): Promise<Rows> {
  const { rounds, roundMs, warmUpMs } = world.sizes;
  const ours = engramLoads(engram, world.corpus).any;
  const theirs = etcd && etcdLoads(etcd, engram.system.writes.bodies);
  await warmUp(world, ours);
  if (theirs) await new Series(theirs.any, CONNECTIONS).round(warmUpMs / 2);
  const all = [ours, ...(theirs ? [theirs.any, theirs.gatewayAny] : [])].map((load) => new Series(load, CONNECTIONS));
  await inTurns(world, all, rounds, (one) => one.round(roundMs * 0.3));
  return {
    bars: all.map((one) => one.bar()),
    findings: [
      ...rateAndCpu('one node ÷ one etcd', all[0], all[1]),
      ...rateAndCpu('one node ÷ JSON gateway of one etcd', all[0], all[2]),
    ],
  };
}

async function comparePostgres(world: BenchContext): Promise<Rows> {
  const { rounds, roundMs, warmUpMs } = world.sizes;
  const engram = await PeerCluster.start(await engramSystem(world, 3));
  const ours = engramLoads(engram, world.corpus);
  const measure = async (callers: number, ...loads: Load[]): Promise<Series[]> => {
    for (const load of new Set(loads)) await new Series(load, callers).round(2 * warmUpMs);
    const all = loads.map((load) => new Series(load, callers));
    // With fewer rounds, Engram differs from itself by as much as from PostgreSQL.
    await inTurns(world, all, 3 * rounds, (one) => one.round(roundMs * 0.4));
    return all;
  };
  return withPostgresLoads(world, engram.system.writes.bodies, async (theirs) => {
    await warmUp(world, ours.any);
    const single = await measure(CONNECTIONS, theirs.single, ours.direct, ours.direct);
    const bulk = await measure(BULK_CALLERS, theirs.bulk, ours.bulk);
    return {
      bars: [...single, ...bulk].map((one) => one.bar()),
      findings: [
        ...rateAndCpu('to the primary ÷ PostgreSQL', single[1], single[0], { atLeast: 1.1 }),
        ...rateAndCpu('batches ÷ PostgreSQL', bulk[1], bulk[0], { atLeast: 1 }),
        ...rateAndCpu('noise: Engram ÷ itself', single[1], single[2]),
      ],
    };
  }).finally(() => engram.close());
}

function rateAndCpu(label: string, ours?: Series, theirs?: Series, rate?: Aim): Finding[] {
  if (!ours || !theirs) return [];
  return [
    ratioOf(`${label}: rate`, ours.perSecond, theirs.perSecond, '/s', rate),
    ratioOf(`${label}: CPU per write`, ours.micros, theirs.micros, 'µs'),
  ];
}

/** Of all rounds together, because the median of the rounds would hide a pause that comes every few seconds. */
function latencies(label: string, ours?: Series, theirs?: Series): Finding[] {
  if (!ours || !theirs) return [];
  const sidesOf = (quantile: 'p50Ms' | 'p99Ms'): Pick<Finding, 'value' | 'sides'> => {
    const sides = { ours: ours.latency.summary()[quantile], theirs: theirs.latency.summary()[quantile] };
    return { value: sides.ours / sides.theirs, sides: { ...sides, unit: 'ms' } };
  };
  const rate = `at ${TAIL_PER_SECOND} writes per second`;
  return [
    { label: `${label}: p50 ${rate}`, unit: '×', aim: { atMost: 1.2 }, ...sidesOf('p50Ms') },
    { ...ratioOf(`${label}: p99 ${rate}`, ours.p99Ms, theirs.p99Ms, 'ms', { atMost: 1.5 }), ...sidesOf('p99Ms') },
  ];
}

function projection(writes: Series, recalls: Series, memoriesPerSpace: number): Finding[] {
  const [writeMicros, recallMicros] = [median(writes.micros), median(recalls.micros)];
  return [
    { label: 'writes per core-second, with three copies', value: 1e6 / writeMicros, unit: '' },
    {
      label: `recalls per core-second, in spaces of ${memoriesPerSpace} memories`,
      value: 1e6 / recallMicros,
      unit: '',
    },
    {
      label: 'PROJECTION: cores in each of 5 machines for 70 000 recalls and 30 000 writes per second',
      value: coresPerMachine(writeMicros, recallMicros),
      unit: '',
    },
  ];
}

/** Both at the same time, because servers at rest hardly disturb each other. */
async function compareRest({ engram, etcd }: Pair, restMs: number): Promise<Finding[]> {
  const [ours, theirs] = await Promise.all(
    [engram, etcd].map((cluster) => cluster && costOf(cluster.servers, () => pause(restMs))),
  );
  const rows = (name: string, { processor, bytes, resident }: Cost, aim?: Finding['aim']): Finding[] => [
    {
      label: `at rest, ${name}: processor of a server, of a core`,
      value: median(processor),
      unit: '%',
      range: extremes(processor),
      ...(aim && { aim }),
    },
    { label: `at rest, ${name}: resident memory of a server`, value: median(resident) / 1e6, unit: 'MB' },
    // Without `ss` of iproute2 they are not counted.
    ...(bytes.some(Number.isNaN)
      ? []
      : [
          {
            label: `at rest, ${name}: bytes sent by a server, per second`,
            value: median(bytes),
            unit: 'bytes',
            range: extremes(bytes),
          } satisfies Finding,
        ]),
  ];
  return [...rows('Engram', ours!, { atMost: 0.5 }), ...(theirs === undefined ? [] : rows('etcd', theirs))];
}

async function compareKills(world: BenchContext, { engram, etcd }: Pair, slowest: number): Promise<Finding[]> {
  const seconds = new Map([engram, ...(etcd ? [etcd] : [])].map((cluster) => [cluster, [] as number[]]));
  await inTurns(world, [...seconds], world.sizes.starts, async ([cluster, results]) => {
    await cluster.restartKilled();
    results.push((await longestOutage(cluster, results.length, writesPerSecondDuringOutage(slowest))) / 1_000);
  });
  const label = 'longest time without an accepted write after kill -9 of the primary';
  const ours = seconds.get(engram)!;
  return [
    etcd
      ? ratioOf(`${label} ÷ etcd`, ours, seconds.get(etcd)!, 's', { atMost: 1 })
      : { label, value: median(ours), unit: 's', range: extremes(ours) },
  ];
}
