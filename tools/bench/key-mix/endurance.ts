/** Whether nodes age under the mix of keys: their latency, CPU, RAM and disk over a long run, and their restart afterwards. */
import { parseArgs } from 'node:util';
import { KeyMix } from '@engram/cli/bench';
import { BenchContext, quickSizes } from '../bench-context.js';
import { complaintAboutBuild } from '../build-check.js';
import { createCorpus } from '../corpus.js';
import type { Finding } from '../figure.js';
import { engramSystem } from '../peers/engram-system.js';
import { PeerCluster } from '../peers/peer-cluster.js';
import { CONNECTIONS } from '../peers/write-loads.js';
import { diskBytes, residentBytes } from '../process-facts.js';
import { renderFigure } from '../report.js';
import { ratioOf, Series, untilIdle } from '../rounds.js';
import { callEngram, loadKeysInBatches, loadOf, place } from './loads.js';
import { holdRate, p99Of, type Minute } from './steady-load.js';

const usage = `npm run bench -- endurance [--nodes 1] [--keys 1000000] [--minutes 60] [--percent 70]
  --percent  of the highest rate, which is measured after the keys are loaded`;

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '1' },
    keys: { type: 'string', default: '1000000' },
    minutes: { type: 'string', default: '60' },
    percent: { type: 'string', default: '70' },
    stale: { type: 'boolean', default: false },
  },
});
const nodes = Number(values.nodes);
const keys = Number(values.keys);
const minutes = Number(values.minutes);
const percent = Number(values.percent);

/** Nodes with their keys. */
interface Loaded {
  readonly cluster: PeerCluster;
  readonly directories: readonly string[];
  readonly mix: KeyMix;
}

/** Of the first node. */
interface Footprint {
  readonly ramMb: number;
  readonly diskMb: number;
  /** From the start of all nodes, after a graceful stop, to the first read and the first recall. */
  readonly restartMs: number;
}

const world = new BenchContext(quickSizes, createCorpus(1_000, '1'), () => undefined);
const complaint = complain();
if (complaint === undefined) await measure().finally(() => world.close());
else {
  console.error(complaint);
  process.exitCode = 2;
}

function complain(): string | undefined {
  if (![nodes, keys, minutes, percent].every((count) => Number.isInteger(count) && count > 0)) return usage;
  return values.stale ? undefined : complaintAboutBuild(['apps/server']);
}

async function measure(): Promise<void> {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1));
  const aged = await load(keys);
  const highest = await highestRate(aged);
  const perSecond = Math.round((highest * percent) / 100);
  console.log(`${perSecond} requests a second, of at most ${Math.round(highest)}`);
  const run = await runMix(aged, perSecond);
  const after = await footprintOf(aged);
  const fresh = await footprintOf(await load(aged.mix.written));
  const title = `${minutes} minutes at ${perSecond} requests a second, from ${keys} to ${aged.mix.written} keys, ${nodes} × Engram`;
  const findings = [
    ...findingsOf(run),
    ratioOf('RAM ÷ a fresh load', [after.ramMb], [fresh.ramMb], 'MB'),
    ratioOf('disk ÷ a fresh load', [after.diskMb], [fresh.diskMb], 'MB'),
    ratioOf('restart ÷ a fresh load', [after.restartMs], [fresh.restartMs], 'ms', { atMost: 1.5 }),
  ];
  console.log(renderFigure({ name: 'endurance', title, bars: [], findings, notes: [] }).join('\n'));
}

async function load(count: number): Promise<Loaded> {
  const system = await engramSystem(world, nodes);
  const cluster = await PeerCluster.start(system);
  const mix = new KeyMix(count);
  console.log(`loading ${count} keys`);
  await loadKeysInBatches(cluster.servers, mix);
  return { cluster, directories: system.directories, mix };
}

async function highestRate({ cluster: { servers }, mix }: Loaded): Promise<number> {
  const mixed = loadOf('the mix', servers, (count) => callEngram(servers, mix, () => mix.next(), count));
  const series = new Series(mixed, CONNECTIONS);
  await series.warmUp(15_000);
  return series.round(30_000);
}

async function runMix({ cluster, directories, mix }: Loaded, perSecond: number): Promise<readonly Minute[]> {
  const run: Minute[] = [];
  const row = (...cells: readonly (string | number)[]): void =>
    console.log(cells.map((cell) => `${typeof cell === 'number' ? Math.round(cell) : cell}`.padStart(10)).join(''));
  row('minute', 'keys', 'p99 ms', 'CPU µs', 'client µs', 'RAM MB', 'disk MB', 'failures');
  await holdRate({
    nodes: cluster.servers.map(({ url, pid }, at) => ({ url, pid, directory: directories[at]! })),
    mix,
    perSecond,
    minutes,
    connections: CONNECTIONS,
    onMinute(minute) {
      const failures = [...minute.failures].map(([code, count]) => ` ${count} ${code}`).join(',');
      const sizes = [minute.ramBytes / 1e6, minute.diskBytes / 1e6];
      const micros = [microsOf([minute]), clientMicrosOf([minute])];
      row(run.push(minute), minute.keys, p99Of([minute]), ...micros, ...sizes, failures);
    },
  });
  return run;
}

/** An hour compares its last ten minutes with minutes 5 to 15. A shorter run takes the same shares. */
function findingsOf(run: readonly Minute[]): Finding[] {
  const span = Math.ceil(run.length / 6);
  const from = Math.floor(run.length / 12);
  const [early, late] = [run.slice(from, from + span), run.slice(-span)];
  const failed = sumOf(run, ({ failures }) => sumOf([...failures.values()], (count) => count));
  return [
    { label: 'failed requests', value: (100 * failed) / requestsOf(run), unit: '%', aim: { atMost: 0.1 } },
    { label: 'p99 of the whole run', value: p99Of(run), unit: 'ms' },
    ratioOf('p99, late ÷ early', [p99Of(late)], [p99Of(early)], 'ms', { atMost: 1.25 }),
    ratioOf('CPU per request, late ÷ early', [microsOf(late)], [microsOf(early)], 'µs', { atMost: 1.25 }),
    ratioOf('the same for the client', [clientMicrosOf(late)], [clientMicrosOf(early)], 'µs'),
  ];
}

/** Ends the nodes. */
async function footprintOf({ cluster, directories }: Loaded): Promise<Footprint> {
  const { servers } = cluster;
  await untilIdle(loadOf('', servers, () => Promise.resolve([])));
  const ram = residentBytes(servers[0]!.pid);
  await Promise.all(servers.map((_, at) => cluster.kill(at, 'SIGTERM')));
  const diskMb = diskBytes(directories[0]!) / 1e6;
  const began = performance.now();
  await cluster.restartKilled();
  await readAndRecall(cluster.servers[0]!.url);
  const restartMs = performance.now() - began;
  await cluster.close();
  return { ramMb: (ram.anonymous ?? ram.total) / 1e6, diskMb, restartMs };
}

async function readAndRecall(url: string): Promise<void> {
  const read = await fetch(`${url}/api/v1/keyed-memory?space=${place.space}&key=${place.prefix}0`);
  if (!read.ok) throw new Error(`the first read after the restart failed: ${await read.text()}`);
  const { content } = (await read.json()) as { content: string };
  const recall = await fetch(`${url}/api/v1/recall`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ cue: { text: content.slice(0, 40) }, spaces: [place.space] }),
  });
  if (!recall.ok) throw new Error(`the first recall after the restart failed: ${await recall.text()}`);
}

function microsOf(run: readonly Minute[]): number {
  return (1e6 * sumOf(run, ({ cpuSeconds }) => cpuSeconds)) / requestsOf(run);
}

function clientMicrosOf(run: readonly Minute[]): number {
  return (1e6 * sumOf(run, ({ clientCpuSeconds }) => clientCpuSeconds)) / requestsOf(run);
}

function requestsOf(run: readonly Minute[]): number {
  return sumOf(run, ({ latenciesMs }) => latenciesMs.length);
}

function sumOf<Item>(items: readonly Item[], of: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + of(item), 0);
}
