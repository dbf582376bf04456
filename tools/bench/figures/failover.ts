/** How long a space accepts no writes after its primary is killed or stopped, and when the map names another one. */
import { setTimeout as pause } from 'node:timers/promises';
import { Random } from '@engram/kernel';
import { request } from 'undici';
import { DrillCluster, type DrillNode, type PlacedPartition } from '../../e2e/durability/drill-cluster.js';
import type { Figure, Finding } from '../figure.js';
import { LatencyHistogram } from '../histogram.js';
import { median, noiseOf } from '../ratio.js';
import type { BenchContext } from '../bench-context.js';

/** Each node is primary of about a third of the spaces. */
const SPACES = Array.from({ length: 24 }, (_, at) => `failover-${at}`);
const LIMIT_MS = 60_000;
const STOPS_TO_KILLS = 5;

export async function measureFailover(world: BenchContext): Promise<Figure> {
  const { sizes, progress } = world;
  const random = Random.fromSeed('failover');
  const cluster = await DrillCluster.start({ directory: world.directory(), nodes: 3, ack: 'quorum' });
  const killed = new Outage('SIGKILL');
  const stopped = new Outage('SIGTERM');
  const before: number[] = [];
  try {
    for (const space of SPACES) await store(cluster.nodes[0]!, space, LIMIT_MS);
    const stops = Math.ceil(sizes.kills / STOPS_TO_KILLS);
    for (let turn = 1; turn <= sizes.kills + stops; turn += 1) {
      const outage = turn % (STOPS_TO_KILLS + 1) === 0 ? stopped : killed;
      progress(`failover, ${outage.signal} ${turn} of ${sizes.kills + stops}`);
      const { space, partition, primary } = await lead(cluster, random);
      before.push(median(await inTurn(20, () => store(primary, space, LIMIT_MS))));
      const [asked, other] = cluster.up.filter((node) => node !== primary) as [DrillNode, DrillNode];
      const ended = cluster.kill(primary, outage.signal);
      // A killed process ends at once. A stopped process hands over first.
      if (outage === killed) await ended;
      const from = performance.now();
      await Promise.all([
        store(asked, space, LIMIT_MS).then(() => outage.writable.add(performance.now() - from)),
        otherPrimary(other, partition, primary.name).then(() => outage.promoted.add(performance.now() - from)),
        ended,
      ]);
      await cluster.restart(primary);
      await cluster.healthy(LIMIT_MS);
    }
  } finally {
    await cluster.close();
  }
  const worst = killed.writable.latency.summary();
  return {
    name: 'failover',
    title: `A primary of three nodes is killed, ${killed.writable.values.length} times, or stopped in order, ${stopped.writable.values.length} times`,
    bars: [killed, stopped]
      .flatMap(({ writable, promoted }) => [writable, promoted])
      .map(({ label, latency }) => ({ label, latency: latency.summary() })),
    findings: [
      { label: 'killed, writable again, p50', value: median(killed.writable.values) / 1_000, unit: 's' },
      { label: 'killed, writable again, p99', value: worst.p99Ms / 1_000, unit: 's', aim: { atMost: 3 } },
      { label: 'killed, writable again, longest', value: worst.maxMs / 1_000, unit: 's', aim: { atMost: 5 } },
      ...findingsOf('killed, another primary in the map', killed.promoted),
      ...findingsOf('stopped, writable again', stopped.writable),
      ...findingsOf('stopped, another primary in the map', stopped.promoted),
    ],
    noise: { ...noiseOf(before), baseline: 'a write before each, median', unit: 'ms' },
    notes: [
      'Three processes on loopback with the preset fast. Writes are sent to another node, and repeated 10 ms after each refusal; the third node is asked for the map every 50 ms. After each outage the node is restarted, and the next one only begins when all replicas are equal. The time starts when a killed process has ended, or with the signal for a stopped one.',
    ],
  };
}

function findingsOf(what: string, { values, latency }: Series): Finding[] {
  const { p99Ms, maxMs } = latency.summary();
  return [
    { label: `${what}, p50`, value: median(values) / 1_000, unit: 's' },
    { label: `${what}, p99`, value: p99Ms / 1_000, unit: 's' },
    { label: `${what}, longest`, value: maxMs / 1_000, unit: 's' },
  ];
}

/** The results for one way of ending the primary. */
class Outage {
  readonly writable: Series;
  readonly promoted: Series;

  constructor(readonly signal: 'SIGKILL' | 'SIGTERM') {
    this.writable = new Series(`${signal} to the next write taken`);
    this.promoted = new Series(`${signal} to another primary in the map`);
  }
}

class Series {
  readonly latency = new LatencyHistogram();
  readonly values: number[] = [];

  constructor(readonly label: string) {}

  add(ms: number): void {
    this.latency.record(ms);
    this.values.push(ms);
  }
}

/** A space, its partition, and its primary. */
async function lead(
  cluster: DrillCluster,
  random: Random,
): Promise<{ readonly space: string; readonly partition: number; readonly primary: DrillNode }> {
  const space = random.pick(SPACES);
  const { body } = await request(`${cluster.nodes[0]!.process.url}/api/v1/cluster/spaces`);
  const { spaces } = (await body.json()) as { spaces: { space_id: string; partition: number; primary_node: string }[] };
  const { partition, primary_node: name } = spaces.find(({ space_id }) => space_id === space)!;
  return { space, partition, primary: cluster.named(name)! };
}

/**
 * Polls the map, which each node knows itself. A list of spaces would involve all nodes, the dead one too, and slow
 * down the measured failover.
 */
async function otherPrimary({ name, process }: DrillNode, partition: number, than: string): Promise<void> {
  for (const until = performance.now() + LIMIT_MS; ; await pause(50)) {
    const { body } = await request(`${process.url}/api/v1/cluster/partitions`);
    const table = (await body.json()) as readonly PlacedPartition[];
    if (table.find(({ id }) => id === partition)?.primary !== than) return;
    if (performance.now() > until)
      throw new Error(`${name} still has ${than} as the primary of partition ${partition} after ${LIMIT_MS} ms`);
  }
}

/** Repeats the store until it is accepted, with a key, so that it takes effect once. @returns milliseconds */
async function store({ process }: DrillNode, space: string, limitMs: number): Promise<number> {
  const from = performance.now();
  const key = `${space}-${from}`;
  for (;;) {
    const answer = await request(`${process.url}/api/v1/memory`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': key },
      body: JSON.stringify({ content: `a memory ${key}`, memory_space: space }),
    });
    const text = await answer.body.text();
    const tookMs = performance.now() - from;
    if (answer.statusCode === 201 || answer.statusCode === 200) return tookMs;
    if (tookMs > limitMs) throw new Error(`${space} takes no writes after ${limitMs} ms: ${text.slice(0, 500)}`);
    await pause(10);
  }
}

async function inTurn(times: number, work: () => Promise<number>): Promise<number[]> {
  const results: number[] = [];
  for (let at = 0; at < times; at += 1) results.push(await work());
  return results;
}
