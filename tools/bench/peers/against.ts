/** Compares this build with another one: `npm run bench -- against CHECKOUT`. */
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { BenchContext, quickSizes } from '../bench-context.js';
import { complaintAboutBuild } from '../build-check.js';
import { createCorpus } from '../corpus.js';
import { interleavedRatio, median } from '../ratio.js';
import { compareIndexes } from '../recall-cost/index-cost.js';
import { compareStarts } from '../recall-cost/start-cost.js';
import { proseCorpus } from '../recall-cost/workload.js';
import { WriteSeries } from '../write-series.js';
import { CONNECTIONS } from './write-loads.js';
import { engramSystem } from './engram-system.js';
import { compareFailovers } from './failovers.js';
import { PeerCluster } from './peer-cluster.js';

const usage = `npm run bench -- against CHECKOUT [--nodes 3] [--rounds 8] [--warm-up 10] [--seconds 3] [--callers 64] [--sync-ms 5]
  compares writes; CHECKOUT must be built
  --sync-ms adds this time to each sync of the logs, on Linux
npm run bench -- against CHECKOUT --failover [--rounds 12]
  compares the longest pause of writes after kill -9 of a primary
npm run bench -- against CHECKOUT [--recall] [--start] [--memories 100000] [--rounds 3] [--text FILE]
  --recall  compares the index instead, from source: CPU time of several kinds of cues, and bytes
  --start   compares built nodes instead: CPU time to store the memories, and to start with them
  --text    takes the memories from this prose, not from invented words`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    nodes: { type: 'string', default: '3' },
    rounds: { type: 'string' },
    'warm-up': { type: 'string', default: '10' },
    seconds: { type: 'string', default: '3' },
    callers: { type: 'string', default: `${CONNECTIONS}` },
    'sync-ms': { type: 'string' },
    failover: { type: 'boolean', default: false },
    recall: { type: 'boolean', default: false },
    start: { type: 'boolean', default: false },
    memories: { type: 'string', default: '100000' },
    text: { type: 'string' },
    stale: { type: 'boolean', default: false },
  },
});
const [checkout] = positionals;
const ofLargeSpace = values.recall || values.start;
const rounds = Number(values.rounds ?? (ofLargeSpace ? 3 : values.failover ? 12 : 8));
const memories = Number(values.memories);
const connections = Number(values.callers);
const complaint =
  checkout === undefined || ![rounds, memories, connections].every((count) => Number.isInteger(count) && count > 0)
    ? usage
    : !existsSync(resolve(checkout, 'apps/server'))
      ? `${checkout} is not a checkout of Engram`
      : values.stale || (values.recall && !values.start)
        ? undefined
        : complaintAboutBuild(['apps/server']);
if (complaint !== undefined) {
  console.error(complaint);
  process.exitCode = 2;
} else if (values.failover) await compareFailovers(resolve(checkout!), rounds);
else await (ofLargeSpace ? compareLargeSpace : compare)(resolve(checkout!));

async function compareLargeSpace(other: string): Promise<void> {
  const generated = createCorpus(memories, '1');
  const corpus =
    values.text === undefined ? generated : proseCorpus(readFileSync(values.text, 'utf8'), memories, generated);
  const world = new BenchContext({ ...quickSizes, memories }, corpus, () => undefined);
  try {
    if (values.recall) console.log(await compareIndexes(world, other, rounds));
    if (values.start) console.log(await compareStarts(world, other, rounds));
  } finally {
    await world.close();
  }
}

async function compare(other: string): Promise<void> {
  const world = new BenchContext(quickSizes, createCorpus(quickSizes.memories, '1'), () => undefined);
  const nodes = Number(values.nodes);
  const slowSyncs = values['sync-ms'] && new URL(`../slow-syncs.mjs?ms=${values['sync-ms']}`, import.meta.url).href;
  const nodeArguments = slowSyncs ? ['--import', slowSyncs] : [];
  try {
    const sides: WriteSeries[] = [];
    for (const [label, from] of [
      ['the other', { checkout: other }],
      ['this', 'build'],
    ] as const) {
      const system = await engramSystem(world, nodes, () => ({ from, nodeArguments }));
      const { servers } = await PeerCluster.start(system);
      const options = { label, servers, writes: system.writes, connections: CONNECTIONS, mayRefuse: true };
      const cold = new WriteSeries(options);
      for (let second = 0; second < Number(values['warm-up']); second += 2) await cold.round(2_000);
      console.log(`${label}, cold: ${cold.micros.map((micros) => micros.toFixed(0)).join(' ')} µs per write`);
      sides.push(new WriteSeries({ ...options, connections }));
    }
    const [theirs, ours] = sides as [WriteSeries, WriteSeries];
    for (let round = 0; round < rounds; round += 1)
      for (const side of sides) await side.round(Number(values.seconds) * 1_000);
    await theirs.round(Number(values.seconds) * 1_000);
    for (const { label, perSecond, micros, latency } of sides) {
      const { p50Ms, p99Ms } = latency.summary();
      console.log(
        `${label}: ${median(perSecond).toFixed(0)} writes per second, ${median(micros).toFixed(0)} µs of processor time each, p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms`,
      );
    }
    for (const [what, of] of [
      ['writes per second', (side: WriteSeries) => side.perSecond],
      ['processor time', (side: WriteSeries) => side.micros],
    ] as const) {
      const { value, lowest, highest } = interleavedRatio(of(ours), of(theirs));
      console.log(`this ÷ the other, ${what}: ${value.toFixed(2)} (${lowest.toFixed(2)} to ${highest.toFixed(2)})`);
    }
  } finally {
    await world.close();
  }
}
