/** How the cost of each operation, and of doing nothing, changes with ten times the data and with two days of age. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { complaintAboutBuild } from '../build-check.js';
import { libraryNode } from './library-node.js';
import { log } from './log.js';
import { renderGrowth, renderRestart, restartHeading, startHasGrown, unexcused, type Cost } from './report.js';
import { youngAndAged } from './restarts.js';
import { server } from './server.js';
import { sharedMap } from './shared-map.js';
import { store } from './store.js';
import type { Running, Subject } from './subject.js';

const subjects: Readonly<Record<string, Subject>> = { server, node: libraryNode, store, log, map: sharedMap };

const help = `npm run bench -- growth [${Object.keys(subjects).join(' ')}] [options]

Needs Linux, and a build for the server. Exits with 1 if a cost grows without an excuse.

--scale 10   multiplies the sizes; at least 0.1
--idle 60    the seconds for which idle processes are watched
--restarts   measures only the starts after a kill, which follow a million writes times the scale
--stale      allows a build that is older than the sources`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    help: { type: 'boolean', short: 'h', default: false },
    scale: { type: 'string', default: '1' },
    idle: { type: 'string', default: '60' },
    restarts: { type: 'boolean', default: false },
    stale: { type: 'boolean', default: false },
  },
});
const names = positionals.length > 0 ? positionals : Object.keys(subjects);
const [scale, idleSeconds] = [Number(values.scale), Number(values.idle)];
const isValid =
  scale >= 0.1 &&
  idleSeconds > 0 &&
  process.platform === 'linux' &&
  names.every((name) => Object.hasOwn(subjects, name));
const needsBuild = names.includes('server') && !values.stale;
const complaint = values.help || !isValid ? help : needsBuild && complaintAboutBuild(['apps/server']);
if (complaint) {
  console.error(complaint);
  process.exit(values.help ? 0 : 2);
}

const rounds = 4;
/** An operation that takes longer is its own warm-up. */
const slowMs = 500;
/** Time for the commit that follows a write. */
const commitMs = 250;
/** Longer than the pause between two looks of a node at whether a checkpoint is due. */
const quietMs = 7_000;
const quietBytesMax = 100_000;
const quietTriesMax = 10;
const stepsOfDay = 4;
const multiples = [1, 10];

interface Trial {
  readonly name: string;
  readonly size: number;
  /** At the usual size, and at ten times that. */
  readonly pair: Running[];
  readonly rows: Map<string, Cost[]>;
}

const progress = (text: string): void => console.error(`… ${process.uptime().toFixed(0)} s: ${text}`);
const note = ({ rows }: Trial, row: string, costs: readonly Cost[]): unknown =>
  rows.set(row, [...(rows.get(row) ?? []), ...costs]);

/**
 * Waits for the checkpoints and segments that follow many writes, which take longer on a busy machine. A process that never stops
 * writing shows in the next row.
 */
async function untilQuiet({ process: child }: Pick<Running, 'process'>): Promise<void> {
  for (let tries = 0; tries < quietTriesMax; tries++) {
    const before = child.writtenBytes;
    await pause(quietMs);
    if (child.writtenBytes - before < quietBytesMax) return;
  }
}

/** The CPU time is that of the cheapest round, in which the code was compiled and no garbage of others was collected. */
async function costsOf(pair: readonly Running[], operation: string): Promise<Cost[]> {
  const tallies = pair.map((running) => ({ running, cpuMs: Infinity, calls: 0, before: running.process.writtenBytes }));
  for (let round = 0; round < rounds; round++) {
    for (const tally of tallies) {
      const beforeMs = tally.running.process.cpuMs;
      const calls = await tally.running.round(operation);
      tally.cpuMs = Math.min(tally.cpuMs, (tally.running.process.cpuMs - beforeMs) / calls);
      tally.calls += calls;
    }
    if (round > 0 && tallies.some(({ cpuMs }) => cpuMs > slowMs)) break;
  }
  await pause(commitMs);
  return tallies.map(({ running, cpuMs, calls, before }) => ({
    cpuMs,
    writtenBytes: (running.process.writtenBytes - before) / calls,
  }));
}

/** A checkpoint or segment that earlier operations have caused may fall into these rounds. The row of a day's churn counts such work. */
async function confirmedCostsOf({ name, pair, rows }: Trial, operation: string): Promise<Cost[]> {
  const costs = await costsOf(pair, operation);
  const faults = unexcused([...(rows.get(operation) ?? costs), ...costs], subjects[name]!.excuses[operation]);
  if (faults.length === 0) return costs;
  await Promise.all(pair.map(untilQuiet));
  return costsOf(pair, operation);
}

/** Lets a day pass. The churn is in proportion to the size, so its cost is divided by that. */
async function dayCost({ process: child, churn }: Running, times: number): Promise<Cost> {
  const { cpuMs, writtenBytes } = child;
  for (let step = 0; step < stepsOfDay; step++) {
    await child.ask('moveClocks', 86_400_000 / stepsOfDay);
    await churn();
  }
  await untilQuiet({ process: child });
  return { cpuMs: (child.cpuMs - cpuMs) / times, writtenBytes: (child.writtenBytes - writtenBytes) / times };
}

async function idleCost({ process: child, beforeIdle }: Running): Promise<Cost> {
  await beforeIdle?.();
  const { cpuMs, writtenBytes } = child;
  await pause(1_000 * idleSeconds);
  const minutes = idleSeconds / 60;
  return { cpuMs: (child.cpuMs - cpuMs) / minutes, writtenBytes: (child.writtenBytes - writtenBytes) / minutes };
}

async function measure(trials: readonly Trial[], age: string): Promise<void> {
  progress(`${age}: idle`);
  await Promise.all(
    trials.map(async (trial) => note(trial, 'an idle minute', await Promise.all(trial.pair.map(idleCost)))),
  );
  for (const trial of trials) {
    progress(`${age}: ${trial.name}`);
    for (const operation of trial.pair[0]!.operations) note(trial, operation, await confirmedCostsOf(trial, operation));
    for (const running of trial.pair) note(trial, 'RAM', [{ ramBytes: await running.process.ask('liveBytes') }]);
  }
}

const home = mkdtempSync(join(tmpdir(), 'engram-bench-growth-'));
process.on('exit', () => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1));
if (!values.restarts) await measureOperations();
await measureRestarts();

async function measureOperations(): Promise<void> {
  const trials: Trial[] = names.map((name) => ({
    name,
    size: 100 * Math.round((subjects[name]!.usualSize * scale) / 100),
    pair: [],
    rows: new Map(),
  }));
  try {
    for (const { name, size, pair } of trials) {
      progress(`filling: ${name}`);
      for (const times of multiples)
        pair.push(await subjects[name]!.start(times * size, mkdtempSync(join(home, name))));
    }
    await Promise.all(trials.flatMap(({ pair }) => pair.map(untilQuiet)));
    await measure(trials, 'fresh');
    for (const day of [1, 2]) {
      progress(`day ${day} passes`);
      await Promise.all(
        trials.map(async (trial) =>
          note(
            trial,
            "a day's churn, for the usual size",
            await Promise.all(trial.pair.map((running, at) => dayCost(running, multiples[at]!))),
          ),
        ),
      );
    }
    await measure(trials, 'old');
    for (const { name, size, rows } of trials) {
      const subject = subjects[name]!;
      console.log(renderGrowth(name, subject, size, rows));
      if ([...rows].some(([row, costs]) => unexcused(costs, subject.excuses[row]).length > 0)) process.exitCode = 1;
    }
  } finally {
    await Promise.all(trials.flatMap(({ pair }) => pair.map((running) => running.process.kill())));
  }
}

async function measureRestarts(): Promise<void> {
  console.log(restartHeading);
  for (const name of names)
    for (const nodes of [1, 3]) {
      const [young, aged] = await youngAndAged(subjects[name]!, nodes, 1e6 * scale, home);
      console.log(renderRestart(`${name}, ${nodes === 1 ? 'one node' : 'three nodes'}`, young, aged));
      if (startHasGrown(young, aged)) process.exitCode = 1;
    }
}
