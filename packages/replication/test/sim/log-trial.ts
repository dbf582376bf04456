import { Random } from '@engram/kernel';
import { SimWorld } from '@engram/kernel/sim';
import { lastingFaults } from './lasting-faults.js';
import { olderDisks, overlappingFaults } from './log-faults.js';
import { operations, type Operation } from './pod-program.js';
import { readerFaults } from './reader-faults.js';
import type { ReplicaMachine } from './replica-machine.js';
import { singleFaults } from './single-faults.js';
import { slowLinks } from './slow-links.js';
import { Trial } from './trial.js';

export const schedules = {
  overlapping: overlappingFaults,
  single: singleFaults,
  'older-disks': olderDisks,
  readers: readerFaults,
  'slow-links': slowLinks,
  lasting: lastingFaults,
};
export type Schedule = keyof typeof schedules;

export interface LogTrial {
  readonly violations: readonly string[];
  readonly facts: Readonly<Record<string, number>>;
  readonly hash: string;
}

export interface TrialOptions {
  /** By default, the seed picks one. */
  readonly schedule?: Schedule | undefined;
  readonly without?: readonly Operation[];
}

const sizes = {
  overlapping: [1, 2, 3, 3, 3, 3, 3, 4, 5, 5],
  single: [3, 3, 3, 4, 5],
  'older-disks': [2, 3, 3, 3, 4, 5],
  readers: [3, 3, 3, 4, 5],
  'slow-links': [2, 3, 3, 3, 4, 5],
  lasting: [3, 3, 3, 3, 3, 3, 4, 5],
};

/** Runs the same program on one to five replicas under faults. Then it heals them, and reads them all again. */
export async function runLogTrial(seed: number, options: TrialOptions = {}): Promise<LogTrial> {
  const links = Random.fromSeed(seed).fork('links');
  const isSlow = options.schedule === undefined ? links.chance(1 / 8) : options.schedule === 'slow-links';
  const slowLinkMs = isSlow ? 50 + links.below(251) : undefined;
  const world = new SimWorld({ seed, link: { delay: delayOf(seed, slowLinkMs) } });
  const random = world.random('plan');
  const drawn = random.pick<Schedule>([
    'overlapping',
    'overlapping',
    'overlapping',
    'single',
    'single',
    'older-disks',
    'readers',
  ]);
  const schedule = isSlow ? 'slow-links' : (options.schedule ?? drawn);
  const size = random.pick(sizes[schedule]);
  const unused = [...(options.without ?? [])];
  const needsAutoPromote = ['single', 'readers', 'lasting'].includes(schedule);
  if (random.chance(0.4) && !needsAutoPromote) unused.push('autoPromote');
  if (random.chance(0.75) || size === 1) unused.push('growth');
  // Each of these holds back trims, so some runs do without.
  if (random.chance(0.25) && schedule !== 'readers') unused.push('consume');
  if (random.chance(0.5)) unused.push('cursors');
  // An abort would end a handler's trouble before the log has to.
  if (schedule === 'readers') unused.push('aborts');
  if (isSlow) unused.push('growth', 'aborts');
  const uses = operations.filter((operation) => !unused.includes(operation));
  const trial = new Trial(world, size, uses, Math.floor(seed / 100) % 2 === 1, slowLinkMs, schedule === 'lasting');
  const { violations, facts } = trial.model;
  try {
    if (uses.includes('growth')) await beginAlone(trial);
    await schedules[schedule](trial);
    await finish(trial);
  } catch (error) {
    violations.push(String(error));
  }
  if (violations.length > 0) violations.push(`(${schedule} faults, ${size} replicas, with ${uses.join(' ')})`);
  return { violations, facts: { ...facts, ...Object.fromEntries(world.sometimes) }, hash: world.hash() };
}

/** The links of odd seeds jitter. */
function delayOf(seed: number, slowMs: number | undefined) {
  if (seed % 2 === 0) return slowMs ?? 1;
  if (slowMs === undefined) return { minMs: 1, medianMs: 8, p99Ms: 60, maxMs: 200 };
  return { minMs: 0.7 * slowMs, medianMs: 0.8 * slowMs, p99Ms: 0.95 * slowMs, maxMs: slowMs };
}

/** The first machine runs without peers for a while. The faults begin as it opens its log again with them. */
async function beginAlone(trial: Trial): Promise<void> {
  const [first, ...others] = trial.machines;
  await trial.run(1_500);
  for (const other of others) other.kill('disk');
  first!.kill(trial.world.random('growth').pick(['process', 'power']));
  trial.faults++;
  trial.isAlone = false;
  for (const machine of trial.machines) machine.start();
  trial.model.count('logs that grew');
}

function checkLags({ id, log, trial: { model } }: ReplicaMachine): void {
  const { cursors, first, committed } = log!.status();
  for (const { name, position, lag } of cursors) {
    const waiting = model.positions.filter((at) => at > position && at <= committed).length;
    const isPassed = position < first - 1;
    model.check(isPassed ? lag >= waiting : lag === waiting, `${id} gives ${name} a lag of ${lag}, not ${waiting}`);
  }
}

async function finish(trial: Trial): Promise<void> {
  const { world, model, machines, consumer, uses } = trial;
  for (const machine of machines) machine.isWriting = false;
  // The faults end with the last slow sync. A disk that was full is probed within a second of that.
  const faultsEndAtMs = Math.max(world.nowMs, ...machines.map(({ syncsEndAtMs }) => syncsEndAtMs));
  await trial.run(faultsEndAtMs - world.nowMs + 1_100);
  await trial.reach('a call does not end', () => machines.every(({ program }) => program?.calls === 0));
  const any = world.random('last primary').pick(machines);
  if (!trial.promotesItself) {
    trial.faults++;
    any.call('last promotions', (log) => log.promote());
    await trial.reach('the last promotion failed', () => 'last promotions' in model.facts);
  }
  await trial.reach('the replicas do not settle', () => trial.isSettled);
  // Until the diverged entries have returned.
  for (let before = -1; before !== model.end; await trial.run(1_500)) before = model.end;
  let last: number | undefined;
  trial.primary!.inProcess(async (program) => (last = await program.append('all')));
  await trial.reach('the last append failed', () => last !== undefined);
  await trial.reach('a standby does not reach the end', () =>
    machines.every(({ disk }) => disk.store.position >= last!),
  );
  for (const machine of machines)
    machine.call('replicas read', async (log) => {
      let previous = log.status().first - 1;
      for await (const entry of log.follow(previous + 1)) {
        model.read(previous, entry);
        previous = entry.position;
        if (previous === last) return;
      }
    });
  await trial.reach('a reader does not reach the end', () => model.facts['replicas read'] === machines.length);
  model.finish(last!);
  for (const machine of machines) checkLags(machine);
  for (const { id, disk } of machines)
    model.check(disk.store.state === model.stateAt(last!), `the standby of ${id} differs from the log`);
  if (!uses.has('consume')) return;
  await trial.consumeUpTo(last!);
  consumer.finish(trial.faults);
}
