/** The rate of stores in clusters of growing size, which it starts on this machine. */
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { DrillCluster } from '../e2e/durability/drill-cluster.js';
import { BenchContext, quickSizes } from './bench-context.js';
import { complaintAboutBuild } from './build-check.js';
import { createCorpus, liveStoreBody } from './corpus.js';
import { WriteSeries } from './write-series.js';

const usage = `npm run bench -- scaling [--min-nodes 3] [--max-nodes 8] [--step 1] [--seconds 10]

Sizes are whole numbers from 3 to 32, the smaller first. Each size is measured for --seconds, after a warm-up.`;

const { values } = parseArgs({
  options: {
    help: { type: 'boolean', short: 'h' },
    'min-nodes': { type: 'string', default: '3' },
    'max-nodes': { type: 'string', default: '8' },
    step: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '10' },
  },
});
if (values.help) {
  console.log(usage);
  process.exit();
}
const [least, most, step] = [Number(values['min-nodes']), Number(values['max-nodes']), Number(values.step)];
const forMs = Number(values.seconds) * 1_000;
const isValid =
  [least, most, step].every(Number.isInteger) && least >= 3 && least <= most && most <= 32 && step > 0 && forMs > 0;
const complaint = isValid ? complaintAboutBuild(['apps/server']) : usage;
if (complaint !== undefined) {
  console.error(complaint);
  process.exit(2);
}
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1));

const corpus = createCorpus(quickSizes.memories, '1');
const bodies = Array.from({ length: 4_800 }, (_, at) => liveStoreBody(corpus, at, `scaling-${at % 240}`));
const columns = ['nodes', 'stores per second', `÷ ${least} nodes`, 'µs of CPU per store', 'refused'];
console.log(columns.join('  '));
let baseline: number | undefined;
for (let nodes = least; nodes <= most; nodes += step) {
  const { perSecond, micros, refused } = await measure(nodes);
  const rate = perSecond[0]!;
  if (rate === 0) throw new Error(`${nodes} nodes accepted no store`);
  baseline ??= rate;
  const cells = [nodes, rate.toFixed(0), (rate / baseline).toFixed(2), micros[0]!.toFixed(0), refused];
  console.log(cells.map((cell, at) => String(cell).padStart(columns[at]!.length)).join('  '));
}
console.log(
  `All nodes share one disk and ${availableParallelism()} cores. Once those are busy, only the CPU per store says how a cluster scales.`,
);

async function measure(nodes: number): Promise<WriteSeries> {
  const world = new BenchContext(quickSizes, corpus, console.error);
  const cluster = await DrillCluster.start({ directory: world.directory(), nodes, ack: 'quorum' });
  try {
    const options = {
      label: `${nodes} nodes`,
      servers: cluster.nodes.map((node) => node.process),
      writes: { path: '/api/v1/memory', bodies, expectStatus: 201 },
      connections: 16 * nodes,
      mayRefuse: true,
    };
    await new WriteSeries(options).round(Math.min(forMs, 10_000));
    const series = new WriteSeries(options);
    await series.round(forMs);
    return series;
  } finally {
    await cluster.close();
    await world.close();
  }
}
