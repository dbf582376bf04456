/** Engram beside etcd, in turns: writes, the death of a primary, and servers at rest. */
import { setTimeout as pause } from 'node:timers/promises';
import { missing } from '../../e2e/harness/local-servers.js';
import { quickSizes, type BenchContext } from '../bench-context.js';
import type { Figure, Finding } from '../figure.js';
import { costOf, type Cost } from '../node-cost.js';
import { compareWrites, CONNECTIONS, type WriteTimes } from '../peers/compare-writes.js';
import { engramSystem } from '../peers/engram-system.js';
import { etcdSystem } from '../peers/etcd-system.js';
import { MEMORY_BYTES } from '../peers/memories.js';
import { longestOutage, writesPerSecondDuringOutage } from '../peers/outage.js';
import { PeerCluster } from '../peers/peer-cluster.js';
import { median } from '../ratio.js';

/** Time limit of the whole figure, whatever hangs. */
const LIMIT_MS = 15 * 60_000;

interface Times extends WriteTimes {
  readonly restMs: number;
  readonly kills: number;
}
const fullTimes: Times = {
  coldMs: 3_000,
  warmUpMs: 2_000,
  warmUpRounds: 25,
  rounds: 4,
  roundMs: 3_500,
  restMs: 25_000,
  kills: 5,
};
const quickTimes: Times = {
  coldMs: 1_000,
  warmUpMs: 500,
  warmUpRounds: 1,
  rounds: 1,
  roundMs: 1_000,
  restMs: 1_000,
  kills: 1,
};

/** The same number of servers of both systems. */
interface Pair {
  readonly engram: PeerCluster;
  /** Undefined if it is not installed. */
  readonly etcd: PeerCluster | undefined;
}

export async function measurePeers(world: BenchContext): Promise<Figure> {
  const running: PeerCluster[] = [];
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`peers was not done after ${LIMIT_MS / 60_000} minutes`)), LIMIT_MS);
  });
  try {
    return await Promise.race([measure(world, running), late]);
  } finally {
    clearTimeout(timer);
    await Promise.all(running.map((cluster) => cluster.close()));
  }
}

/** @param running gets every cluster that is started, to be closed by the caller */
async function measure(world: BenchContext, running: PeerCluster[]): Promise<Figure> {
  const times = world.sizes === quickSizes ? quickTimes : fullTimes;
  const missingEtcd = missing('etcd');
  const progress = (text: string): void => world.progress(`peers, ${text}`);
  const start = async (servers: number): Promise<Pair> => {
    progress(`starting ${servers} of each`);
    const system = await engramSystem(world, servers);
    const engram = await PeerCluster.start(system);
    running.push(engram);
    if (missingEtcd !== undefined) return { engram, etcd: undefined };
    const etcd = await PeerCluster.start(await etcdSystem(world, system.writes.bodies, servers));
    running.push(etcd);
    return { engram, etcd };
  };

  const three = await start(3);
  const writesOfThree = await compareWrites(three.engram, three.etcd, times, writeAims, (text) =>
    progress(`three servers: ${text}`),
  );
  const one = await start(1);
  const writesOfOne = await compareWrites(one.engram, one.etcd, times, {}, (text) => progress(`one server: ${text}`));
  await Promise.all([one.engram.close(), one.etcd?.close()]);
  progress('at rest');
  const rest = await compareRest(three, times.restMs);
  const writesPerSecond = writesPerSecondDuringOutage(writesOfThree.slowest);
  const [ours, theirs]: [number[], number[]] = [[], []];
  for (let turn = 1; turn <= times.kills; turn += 1) {
    for (const [cluster, results] of [
      [three.etcd, theirs],
      [three.engram, ours],
    ] as const) {
      if (cluster === undefined) continue;
      progress(`kill ${turn} of ${times.kills}, ${cluster.system.name}`);
      results.push(await longestOutage(cluster, turn, writesPerSecond));
      if (turn < times.kills) await cluster.restartKilled();
    }
  }
  return {
    name: 'peers',
    title: `Engram beside etcd: writes of ${MEMORY_BYTES} bytes by ${CONNECTIONS} connections, servers at rest, and a killed primary`,
    bars: [...writesOfThree.bars, ...writesOfOne.bars],
    findings: [...writesOfThree.findings, ...writesOfOne.findings, ...rest, ...outages(ours, theirs)],
    noise: writesOfThree.noise,
    notes: [
      ...(missingEtcd === undefined ? [] : [`${missingEtcd}. So Engram was measured alone.`]),
      ...writesOfThree.notes,
      ...writesOfOne.notes,
      'All servers and the load share this machine. Both systems have their default configuration, get the same memories over HTTP, and acknowledge a write when a majority has it on disk. Connections are spread over all servers, whichever leads. etcd translates HTTP into gRPC in its own process, which is part of its cost.',
      'Cold is the first round after the start, so there is one for each. Processor time is that of all servers together. At half load, requests arrive at a fixed rate, half the median of the closed loop, and a latency begins when the request was due.',
      `Killed: the longest time without an accepted write, of ${writesPerSecond} per second that are sent to all three in turn. For Engram, they are for a space that the killed node leads.`,
    ],
  };
}

const writeAims = { rate: { atLeast: 1.5 }, processor: { atMost: 0.6 }, p99Ms: { atMost: 10 } };

/** Both at the same time, because servers at rest hardly disturb each other. */
async function compareRest({ engram, etcd }: Pair, restMs: number): Promise<Finding[]> {
  const [ours, theirs] = await Promise.all(
    [engram, etcd].map((cluster) => cluster && costOf(cluster.servers, () => pause(restMs))),
  );
  const rows = (name: string, { processor, bytes }: Cost, aim?: Finding['aim']): Finding[] => [
    {
      label: `at rest, ${name}: processor of a server, of a core`,
      value: median(processor),
      unit: '%',
      range: extremes(processor),
      ...(aim && { aim }),
    },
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

/** @param theirs empty if Engram was measured alone */
function outages(ours: readonly number[], theirs: readonly number[]): Finding[] {
  const what = 'longest time without an accepted write';
  const row = (name: string, ms: readonly number[]): Finding => {
    const seconds = ms.map((each) => each / 1_000);
    return { label: `killed, ${name}: ${what}`, value: median(seconds), unit: 's', range: extremes(seconds) };
  };
  if (theirs.length === 0) return [row('Engram', ours)];
  return [
    { label: `killed, Engram ÷ etcd: ${what}`, value: median(ours) / median(theirs), unit: '×', aim: { atMost: 1 } },
    row('Engram', ours),
    row('etcd', theirs),
  ];
}

function extremes(values: readonly number[]): readonly [number, number] {
  return [Math.min(...values), Math.max(...values)];
}
