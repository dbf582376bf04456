/** The cost of a node in a growing cluster: idle and lightly loaded processes, and many more nodes in the simulator. */
import { setTimeout as pause } from 'node:timers/promises';
import { DrillCluster } from '../../e2e/durability/drill-cluster.js';
import type { Bar, Figure, Finding } from '../figure.js';
import { costOf, type Cost } from '../node-cost.js';
import { runPacedLoad } from '../paced-load.js';
import { median, noiseOf } from '../ratio.js';
import { simulatedNodes, type SimulatedCost } from './simulated-nodes.js';
import { quickSizes, type BenchContext } from '../bench-context.js';
import { liveStoreBody } from '../corpus.js';

const COUNTS = [3, 5, 9] as const;
const SIMULATED = [5, 20, 50, 100] as const;
const SIMULATED_QUICK = [5, 20] as const;
const SPACES = 48;
/** Stores per second in the whole cluster, for every cluster size. */
const LIGHT = 30;
/** Pause after the cluster is healthy, because the cost of forming it is not measured. */
const SETTLE_MS = 5_000;

export async function measureNodes(world: BenchContext): Promise<Figure> {
  const { sizes, progress, corpus } = world;
  const bodies = Array.from({ length: 960 }, (_, at) => liveStoreBody(corpus, at, `light-${at % SPACES}`));
  const alone: number[] = [];
  const restAlone = async (): Promise<void> => {
    const node = await world.startNode(world.directory());
    await pause(SETTLE_MS / 2);
    const { processor } = await costOf([node], () => pause(sizes.roundMs));
    alone.push(processor[0]!);
    await node.kill('SIGKILL');
  };
  const bars: Bar[] = [];
  const costs: { readonly count: number; readonly idle: Cost; readonly light: Cost; readonly refused: number }[] = [];
  await restAlone();
  for (const count of COUNTS) {
    progress(`nodes, ${count} processes`);
    const cluster = await DrillCluster.start({ directory: world.directory(), nodes: count, ack: 'quorum' });
    try {
      const targets = cluster.nodes.map(({ process }) => process);
      const urls = targets.map(({ url }) => url);
      const load = (forMs: number) =>
        runPacedLoad({
          urls,
          path: '/api/v1/memory?ack=quorum',
          bodies,
          perSecond: LIGHT,
          forMs,
          connections: 32,
          expectStatus: 201,
          mayRefuse: true,
        });
      await load(sizes.warmUpMs * 2);
      await pause(SETTLE_MS);
      const idle = await costOf(targets, () => pause(sizes.roundMs * 2));
      let refused = 0;
      const light = await costOf(targets, async () => {
        const result = await load(sizes.roundMs * 2);
        bars.push({
          label: `${count} nodes: a store of ${LIGHT} per second, quorum`,
          latency: result.latency.summary(),
        });
        refused = result.refused / (result.refused + result.latency.summary().n);
      });
      costs.push({ count, idle, light, refused });
    } finally {
      await cluster.close();
    }
    await restAlone();
  }
  const simulated: SimulatedCost[] = [];
  for (const count of sizes === quickSizes ? SIMULATED_QUICK : SIMULATED) {
    progress(`nodes, ${count} simulated`);
    simulated.push(await simulatedNodes(count, LIGHT, sizes.roundMs * 2));
  }
  const [first] = costs as [(typeof costs)[number], ...typeof costs];
  const [few] = simulated as [SimulatedCost, ...SimulatedCost[]];
  return {
    name: 'nodes',
    title: `What a node costs as the cluster grows, three copies, 1024 partitions, ${LIGHT} stores per second in all`,
    bars,
    findings: [
      {
        label: 'one process in no cluster, idle, of a core (baseline)',
        value: median(alone),
        unit: '%',
        range: [Math.min(...alone), Math.max(...alone)],
      },
      ...costs.flatMap(({ count, idle, light, refused }) => [
        ...rowsOf(`${count} processes, idle`, idle),
        {
          label: `${count} processes, idle: processor of a node ÷ one in no cluster`,
          value: median(idle.processor) / median(alone),
          unit: '×',
        } satisfies Finding,
        ...rowsOf(`${count} processes, light load`, light),
        { label: `${count} processes, light load: stores refused`, value: refused * 100, unit: '%' } satisfies Finding,
        ...(count === first.count
          ? []
          : [
              {
                label: `${count} ÷ ${first.count} processes: processor of a node, idle`,
                value: median(idle.processor) / median(first.idle.processor),
                unit: '×',
              } satisfies Finding,
            ]),
      ]),
      ...simulated.flatMap(({ count, idle, light }) => [
        {
          label: `${count} simulated, idle: bytes per node and second`,
          value: idle.bytes,
          unit: 'bytes',
        } satisfies Finding,
        {
          label: `${count} simulated, light load: bytes per node and second`,
          value: light.bytes,
          unit: 'bytes',
        } satisfies Finding,
        {
          label: `${count} simulated, idle: milliseconds between two messages of a node`,
          value: 1_000 / idle.messages,
          unit: 'ms',
        } satisfies Finding,
        ...(count === few.count
          ? []
          : [
              {
                label: `${count} ÷ ${few.count} simulated: bytes per node, idle`,
                value: idle.bytes / few.idle.bytes,
                unit: '×',
              } satisfies Finding,
            ]),
      ]),
    ],
    noise: { ...noiseOf(alone), baseline: 'processor of one idle process in no cluster', unit: '% of a core' },
    notes: [
      'Stores that were refused, as on a machine too busy for leases to be renewed in time, have no latency here.',
      'Medians over the nodes; ranges are their extremes. Bytes are what a node sends to other nodes, by TCP and by SWIM, without headers and without answers to HTTP clients.',
      'The simulated nodes run the core of the cluster with register, leases and replication. The simulator tells them which nodes are alive, so the cost of SWIM is not included; it is measured under membership. Messages are counted when they are passed to the network.',
    ],
  };
}

function rowsOf(what: string, { processor, bytes, resident }: Cost): Finding[] {
  const row = (label: string, values: readonly number[], unit: Finding['unit']): Finding => ({
    label: `${what}: ${label}`,
    value: median(values),
    unit,
    range: [Math.min(...values), Math.max(...values)],
  });
  return [
    row('processor of a node, of a core', processor, '%'),
    row('bytes sent by a node, per second', bytes, 'bytes'),
    row('resident memory of a node', resident, 'bytes'),
  ];
}
