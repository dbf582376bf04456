/** What it costs to add and to decommission a node, and whether a client notices: `npm run bench -- moves --help`. */
import { spawn, type ChildProcess } from 'node:child_process';
import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { BenchContext, quickSizes } from '../bench-context.js';
import { complaintAboutBuild } from '../build-check.js';
import { createCorpus } from '../corpus.js';
import { ChangingCluster } from './changing-cluster.js';
import { SteadyWriter } from './steady-writer.js';

const usage = `npm run bench -- moves [--partitions 64,1024] [--spinners 2] [--upgrade-from CHECKOUT]

Three servers with 600 memories take in a fourth, and decommission it. A client without retries writes 20 times a second.
Exits with 1 if a write fails or is lost.

--partitions    one cluster for each number; CPU times are compared with those of the first
--spinners      so many processes use CPU time meanwhile
--upgrade-from  a built checkout of a release, from which the three servers are upgraded first`;

const { values } = parseArgs({
  options: {
    help: { type: 'boolean', short: 'h', default: false },
    partitions: { type: 'string', default: '64,1024' },
    spinners: { type: 'string', default: '0' },
    'upgrade-from': { type: 'string' },
  },
});

interface Row {
  readonly partitions: number;
  readonly change: string;
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly sent: number;
  readonly failed: number;
}

async function measure(world: BenchContext, partitions: number): Promise<Row[]> {
  const release = values['upgrade-from'];
  const from = release === undefined ? 'build' : { checkout: resolve(release) };
  const cluster = await ChangingCluster.form(world, partitions, from);
  const writer = new SteadyWriter(cluster.inRotation);
  await writer.fill(600);
  const changes = {
    ...(release !== undefined && { upgrade: () => cluster.upgrade() }),
    'add a node': () => cluster.addNode(),
    decommission: () => cluster.decommissionNode(),
  };
  const spinners = Array.from({ length: Number(values.spinners) }, spin);
  const rows: Row[] = [];
  try {
    for (const [change, work] of Object.entries(changes)) {
      await pause(3_000);
      const cpuBefore = cluster.cpuSeconds;
      const began = performance.now();
      const { sent, failures } = await writer.during(work);
      const seconds = (performance.now() - began) / 1_000;
      const cpuSeconds = cluster.cpuSeconds - cpuBefore;
      rows.push({ partitions, change, seconds, cpuSeconds, sent, failed: failures.length });
      if (failures.length > 0) fail(`${change}: ${[...new Set(failures)].join('\n')}\n${cluster.output}`);
    }
    const lost = await writer.countLost();
    if (lost > 0) fail(`${lost} acknowledged memories are missing.`);
  } finally {
    for (const spinner of spinners) spinner.kill();
    await cluster.close();
  }
  return rows;
}

/** The process also ends by itself once this one has ended. */
function spin(): ChildProcess {
  const program = `for (;;) { for (let turn = 0; turn < 1e9; turn++); process.kill(${process.pid}, 0); }`;
  return spawn(process.execPath, ['--eval', program], { stdio: 'ignore' });
}

function fail(message: string): void {
  console.error(message);
  process.exitCode = 1;
}

function print(rows: readonly Row[]): void {
  const baselineOf = (change: string): number => rows.find((row) => row.change === change)!.cpuSeconds;
  console.table(
    rows.map(({ partitions, change, seconds, cpuSeconds, sent, failed }) => ({
      partitions,
      change,
      'time, s': Number(seconds.toFixed(1)),
      'CPU of all nodes, s': Number(cpuSeconds.toFixed(1)),
      '÷ the first cluster': Number((cpuSeconds / baselineOf(change)).toFixed(2)),
      'failed writes': `${failed} of ${sent}`,
    })),
  );
}

const complaint = complaintAboutBuild(['apps/server']);
if (values.help) console.log(usage);
else if (complaint !== undefined) fail(complaint);
else {
  const world = new BenchContext(quickSizes, createCorpus(1, '1'), () => undefined);
  try {
    const rows: Row[] = [];
    for (const partitions of values.partitions.split(',')) rows.push(...(await measure(world, Number(partitions))));
    print(rows);
  } finally {
    await world.close();
  }
}
