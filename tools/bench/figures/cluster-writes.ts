/** The cost of a write with three processes and three replicas, compared with one process and one replica. */
import { setTimeout as pause } from 'node:timers/promises';
import { request } from 'undici';
import { DrillCluster } from '../../e2e/durability/drill-cluster.js';
import type { Bar, Figure } from '../figure.js';
import { LatencyHistogram } from '../histogram.js';
import type { Target } from '../node-cost.js';
import { interleavedRatio, noiseOf } from '../ratio.js';
import { WriteSeries } from '../write-series.js';
import type { BenchContext } from '../bench-context.js';
import { liveStoreBody } from '../corpus.js';

const CONNECTIONS = 63;
/** Enough spaces that each node is primary of about a third of the writes. */
const SPACES = 48;
const SEEN = 200;

export async function measureClusterWrites(world: BenchContext): Promise<Figure> {
  const { sizes, corpus, progress } = world;
  const bodies = Array.from({ length: 4_800 }, (_, at) => liveStoreBody(corpus, at, `written-${at % SPACES}`));
  const node = await world.startNode(world.directory());
  const cluster = await DrillCluster.start({ directory: world.directory(), nodes: 3, ack: 'quorum' });
  const three = cluster.nodes.map(({ process }) => process);
  const series = (label: string, servers: readonly Target[], ack: string): WriteSeries => {
    const writes = { path: `/api/v1/memory?ack=${ack}`, bodies, expectStatus: 201 };
    return new WriteSeries({ label, servers, writes, connections: CONNECTIONS });
  };
  const startSeries = () =>
    [
      series('one node, local (baseline)', [node], 'local'),
      series('three nodes, quorum', three, 'quorum'),
      series('three nodes, local', three, 'local'),
    ] as const;
  const all = startSeries();
  const [alone, quorum, local] = all;
  const half: Bar[] = [];
  let seen: LatencyHistogram;
  try {
    for (const warmUp of startSeries()) await warmUp.round(sizes.warmUpMs);
    for (let round = 0; round < sizes.rounds; round += 1) {
      progress(`cluster-writes, round ${round + 1} of ${sizes.rounds}`);
      for (const each of all) await each.round(sizes.roundMs);
    }
    await alone.round(sizes.roundMs);
    for (const each of all) {
      const label = `half load: ${each.label.replace(' (baseline)', '')}`;
      progress(`cluster-writes, ${label}`);
      half.push({ label, latency: (await each.paced(sizes.roundMs * 2)).latency.summary() });
    }
    progress('cluster-writes, seen on all nodes');
    seen = await seenOnAll(three.map(({ url }) => url));
  } finally {
    await cluster.close();
  }
  const atQuorum = interleavedRatio(quorum.perSecond, alone.perSecond);
  const atLocal = interleavedRatio(local.perSecond, alone.perSecond);
  const cost = ({ micros }: WriteSeries) => interleavedRatio(micros, alone.micros);
  const [costQuorum, costLocal] = [cost(quorum), cost(local)];
  const [, halfQuorum, halfLocal] = half;
  return {
    name: 'cluster-writes',
    title: `Stores over HTTP by ${CONNECTIONS} connections, three processes that keep three copies against one`,
    bars: [
      ...all.map((each) => each.bar()),
      ...half,
      { label: 'idle: sent to readable from all three copies', latency: seen.summary() },
    ],
    findings: [
      {
        label: 'quorum on three ÷ local on one',
        value: atQuorum.value,
        unit: '×',
        range: [atQuorum.lowest, atQuorum.highest],
      },
      {
        label: 'local on three ÷ local on one',
        value: atLocal.value,
        unit: '×',
        range: [atLocal.lowest, atLocal.highest],
      },
      {
        label: 'processor time of all nodes for a store, quorum on three ÷ local on one',
        value: costQuorum.value,
        unit: '×',
        range: [costQuorum.lowest, costQuorum.highest],
      },
      {
        label: 'the same, local on three ÷ local on one',
        value: costLocal.value,
        unit: '×',
        range: [costLocal.lowest, costLocal.highest],
      },
      { label: 'quorum at half load, p99', value: halfQuorum!.latency!.p99Ms, unit: 'ms', aim: { atMost: 10 } },
      { label: 'local at half load, p99', value: halfLocal!.latency!.p99Ms, unit: 'ms', aim: { atMost: 10 } },
      { label: 'readable from all copies, p99', value: seen.summary().p99Ms, unit: 'ms', aim: { atMost: 100 } },
    ],
    noise: { ...noiseOf(alone.perSecond), baseline: 'stores per second of one node', unit: '/s' },
    notes: [
      'All four servers and the load share one machine: three nodes with three times the work have the resources that the single node of the baseline has alone. Connections are spread evenly over the three nodes, whichever node is primary, so two of three requests are forwarded.',
      `At half load, requests arrive at a fixed rate, half the median of the closed loop, spread over the nodes; a latency begins when the request was due. Readable: ${SEEN} stores one after another, each through the next node; then each node is asked for its own replica until it has the memory.`,
    ],
  };
}

/** The time from sending a store until each node has the memory in its own replica. */
async function seenOnAll(urls: readonly string[]): Promise<LatencyHistogram> {
  const latency = new LatencyHistogram();
  for (let at = 0; at < SEEN; at += 1) {
    const space = `written-${at % SPACES}`;
    const from = performance.now();
    const { body } = await request(`${urls[at % urls.length]}/api/v1/memory`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ content: `seen ${at}`, memory_space: space }),
    });
    const { id } = (await body.json()) as { id: string };
    await Promise.all(
      urls.map(async (url) => {
        for (;;) {
          const answer = await request(`${url}/api/v1/memory/${id}?space=${space}`, {
            headers: { 'x-engram-no-forward': '1', 'x-engram-consistency': 'any' },
          });
          await answer.body.dump();
          if (answer.statusCode === 200) return;
        }
      }),
    );
    latency.record(performance.now() - from);
    await pause(20);
  }
  return latency;
}
