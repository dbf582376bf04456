/** What clients that never retry notice of a rolling restart, and of the loss of half the nodes. */
import { setTimeout as pause } from 'node:timers/promises';
import { request } from 'undici';
import { DrillCluster, within, type DrillNode } from '../../e2e/durability/drill-cluster.js';
import type { BenchContext } from '../bench-context.js';
import type { Bar, Figure, Finding } from '../figure.js';
import { LatencyHistogram } from '../histogram.js';
import { noiseOf } from '../ratio.js';

const SPACES = Array.from({ length: 101 }, (_, at) => `team-${at}`);
const EVERY_MS = 25;
const CALM_MS = 3_000;
/** Between two nodes, as `minReadySeconds` in Kubernetes. */
const SETTLE_MS = 2_000;
const OUTAGE_MS = 25_000;
const LIMIT_MS = 120_000;

export async function measureRollingRestart(world: BenchContext): Promise<Figure> {
  const cluster = await DrillCluster.start({ directory: world.directory(), nodes: 3, ack: 'quorum' });
  try {
    const series = (label: string): Writes => new Writes(cluster, label);
    const [before, stopped, drained, after] = [
      series('calm, before'),
      series('SIGTERM'),
      series('drain, SIGTERM, undrain'),
      series('calm, after'),
    ];
    await before.during(() => pause(CALM_MS));
    for (const writes of [stopped, drained]) {
      world.progress(`rolling restart: ${writes.label}`);
      await writes.during(async () => {
        for (const node of cluster.nodes) await restart(cluster, node, writes === drained);
        await rebalance(cluster);
      });
    }
    await after.during(() => pause(CALM_MS));
    return {
      name: 'rolling-restart',
      title: 'Three nodes are restarted one after the other, and get their primaries back',
      bars: [before, stopped, drained, after].map((writes) => writes.bar),
      findings: [
        ...(await stopped.findings({ atMost: 0 })),
        ...(await drained.findings({ atMost: 0 })),
        { label: 'SIGTERM, p99 of a write to calm', value: stopped.p99Ms / before.p99Ms, unit: '×' },
      ],
      noise: { ...noiseOf([before.p50Ms, after.p50Ms]), baseline: 'a write while calm, median', unit: 'ms' },
      notes: [noteOf(stopped, drained)],
    };
  } finally {
    await cluster.close();
  }
}

export async function measureHalfLost(world: BenchContext): Promise<Figure> {
  const cluster = await DrillCluster.start({ directory: world.directory(), nodes: 6, ack: 'quorum' });
  try {
    const [first] = cluster.nodes as [DrillNode];
    await rebalance(cluster);
    for (const space of SPACES) {
      await within(LIMIT_MS, `${space} has no policy`, async () => {
        return (await send(first, 'PUT', `/api/v1/spaces/${space}`, { partition_policy: 'available' })).status === 200;
      });
    }
    const series = (label: string): Writes => new Writes(cluster, label);
    const [before, outage, after] = [series('calm, before'), series('3 of 6 killed'), series('calm, after')];
    await before.during(() => pause(CALM_MS));
    const { voters } = (await cluster.ask<{ voters: string[] }>(first, '/api/v1/cluster/replication/status'))!;
    const votes = ({ name }: DrillNode): number => Number(voters.includes(name));
    const lost = cluster.nodes.toSorted((a, b) => votes(b) - votes(a)).slice(0, 3);
    for (const node of lost) node.state = 'down';
    const answered = { recalls: 0, probes: 0 };
    world.progress('half of the nodes lost');
    await outage.during(async () => {
      await Promise.all(lost.map((node) => cluster.kill(node)));
      await pause(OUTAGE_MS);
      answered.recalls = await percentAnswered(
        cluster,
        SPACES.map((space) => `/api/v1/recall?q=note&space=${space}`),
      );
      answered.probes = await percentAnswered(cluster, ['/readyz?policy=available']);
      await Promise.all(lost.map((node) => cluster.restart(node)));
    });
    await within(LIMIT_MS, 'provisional writes still wait', async () => {
      const path = '/api/v1/cluster/partition/status';
      const all = await Promise.all(cluster.up.map((node) => cluster.ask<{ provisional_writes: number }>(node, path)));
      return all.every((status) => status?.provisional_writes === 0);
    });
    await after.during(() => pause(CALM_MS));
    return {
      name: 'half-lost',
      title: 'Three of six nodes, the voters first, are killed and return; the spaces have the policy available',
      bars: [before, outage, after].map((writes) => writes.bar),
      findings: [
        ...(await outage.findings({ atMost: 0.1 })),
        { label: 'recalls answered by the survivors', value: answered.recalls, unit: '%', aim: { atLeast: 99.9 } },
        { label: 'survivors ready for such spaces', value: answered.probes, unit: '%', aim: { atLeast: 100 } },
      ],
      noise: { ...noiseOf([before.p50Ms, after.p50Ms]), baseline: 'a write while calm, median', unit: 'ms' },
      notes: [noteOf(outage)],
    };
  } finally {
    await cluster.close();
  }
}

async function restart(cluster: DrillCluster, node: DrillNode, drains: boolean): Promise<void> {
  const path = `/api/v1/cluster/nodes/${node.name}`;
  if (drains) {
    await within(LIMIT_MS, `${node.name} is not drained`, async () => {
      return (await cluster.ask<{ status: string }>(node, `${path}/drain`, 'POST'))?.status === 'drained';
    });
  }
  // As a load balancer does before the signal, so that no request meets a closed port.
  node.state = 'down';
  await pause(200);
  await cluster.kill(node, 'SIGTERM');
  await cluster.restart(node);
  await within(LIMIT_MS, `${node.name} is not healthy`, async () => {
    const health = await Promise.all(cluster.nodes.map((each) => cluster.ask<{ status: string }>(each, '/health')));
    await pause(200);
    return health.every((each) => each?.status === 'healthy');
  });
  await pause(SETTLE_MS);
  if (drains) await within(LIMIT_MS, 'no undrain', async () => !!(await cluster.ask(node, `${path}/undrain`, 'POST')));
}

async function rebalance(cluster: DrillCluster): Promise<void> {
  const [node] = cluster.up as [DrillNode];
  await within(LIMIT_MS, 'the cluster is not balanced', async () => {
    const started = await cluster.ask<{ status: string }>(node, '/api/v1/cluster/rebalance', 'POST');
    if (started?.status !== 'complete') await pause(1_000);
    return started?.status === 'complete';
  });
}

/** Asks every node that runs for every path. */
async function percentAnswered(cluster: DrillCluster, paths: readonly string[]): Promise<number> {
  let answered = 0;
  for (const node of cluster.up) {
    const answers = await Promise.all(paths.map((path) => send(node, 'GET', path)));
    answered += answers.filter(({ status }) => status === 200).length;
  }
  return (100 * answered) / (paths.length * cluster.up.length);
}

function noteOf(...all: readonly Writes[]): string {
  const counts = all.map(
    ({ label, sent, refusals }) => `${label}: ${refusals.length} of ${sent} refused. ${refusals[0] ?? ''}`,
  );
  return `${1_000 / EVERY_MS} writes/s to ${SPACES.length} spaces through the nodes that run, without ids, keys or retries. ${counts.join(' ')}`.trim();
}

/** The writes of one phase. */
class Writes {
  readonly refusals: string[] = [];
  sent = 0;
  readonly #cluster: DrillCluster;
  readonly #latency = new LatencyHistogram();
  readonly #acknowledged: string[] = [];

  constructor(
    cluster: DrillCluster,
    readonly label: string,
  ) {
    this.#cluster = cluster;
  }

  get bar(): Bar {
    return { label: this.label, latency: this.#latency.summary() };
  }
  get p50Ms(): number {
    return this.#latency.summary().p50Ms;
  }
  get p99Ms(): number {
    return this.#latency.summary().p99Ms;
  }

  async during(work: () => Promise<unknown>): Promise<void> {
    const answers: Promise<void>[] = [];
    const timer = setInterval(() => answers.push(this.#store()), EVERY_MS);
    await work().finally(() => clearInterval(timer));
    await Promise.all(answers);
  }

  /** Reads all spaces back. @param aim For the percentage of refused writes. */
  async findings(aim: NonNullable<Finding['aim']>): Promise<Finding[]> {
    const contents: string[] = [];
    for (const space of SPACES) {
      const { text } = await send(this.#cluster.up[0]!, 'GET', `/api/v1/memory?space=${space}&limit=1000`);
      contents.push(...(JSON.parse(text) as { content: string }[]).map(({ content }) => content));
    }
    const stored = new Set(contents);
    const wrong = this.#acknowledged.filter((content) => !stored.has(content)).length + contents.length - stored.size;
    const percent = (count: number): number => (100 * count) / this.sent;
    return [
      { label: `${this.label}, writes refused`, value: percent(this.refusals.length), unit: '%', aim },
      { label: `${this.label}, lost or stored twice`, value: percent(wrong), unit: '%', aim: { atMost: 0 } },
    ];
  }

  async #store(): Promise<void> {
    const { up } = this.#cluster;
    const at = (this.sent += 1);
    const content = `note ${at} of ${this.label}`;
    const from = performance.now();
    const memory = { content, memory_space: SPACES[at % SPACES.length] };
    const { status, text } = await send(up[at % up.length]!, 'POST', '/api/v1/memory', memory);
    if (status !== 201) return void this.refusals.push(`${status} ${text.slice(0, 200)}`);
    this.#latency.record(performance.now() - from);
    this.#acknowledged.push(content);
  }
}

/** The status is 0 where there was no response. */
async function send(
  { process }: DrillNode,
  method: 'GET' | 'POST' | 'PUT',
  path: string,
  json?: object,
): Promise<{ readonly status: number; readonly text: string }> {
  try {
    const content = json && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(json) };
    const { statusCode, body } = await request(`${process.url}${path}`, { method, ...content });
    return { status: statusCode, text: await body.text() };
  } catch (error) {
    return { status: 0, text: String(error) };
  }
}
