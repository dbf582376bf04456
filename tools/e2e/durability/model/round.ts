/** One seed on real processes: clients and faults, then the replicas, a purge and a restore. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Random } from '@engram/kernel';
import {
  allHabits,
  Clients,
  Journal,
  judge,
  Operator,
  readReplicas,
  readRestored,
  violationsOf,
  type Habit,
} from '../../../../apps/netsim/src/model/index.js';
import type { SeparateHosts } from '../../harness/separate-hosts.js';
import { engram } from '../../harness/servers-on-hosts.js';
import { faultsOf, type FaultKind } from './faults.js';
import { Servers } from './servers.js';

export interface RoundOptions {
  readonly seed: string;
  readonly hosts: SeparateHosts;
  readonly directory: string;
  /** How many servers form the cluster. One more may join. */
  readonly nodes: number;
  readonly faults: FaultKind;
  /** How long the clients work. */
  readonly forMs: number;
  readonly count: (what: string, times?: number) => void;
}

/** Generous, because a busy machine is no reason to give up. */
const patienceMs = 300_000;
const spaces = ['alpha', 'beta', 'gamma', 'delta'];
/** These need a simulation. */
const simulatedOnly: readonly Habit[] = ['early', 'full-disks', 'liar', 'clocks', 'takeovers', 'surge', 'haste'];
/** The cut of a backup lasts up to a second. */
const cutMs = 1_500;

/** Resolves to the differences from the model. The directory gets the output of the servers, and the journal. */
export async function playRound(options: RoundOptions): Promise<readonly string[]> {
  const { seed, hosts, directory, nodes, forMs, count } = options;
  const founders = Array.from({ length: nodes }, (_, at) => at + 1);
  const random = Random.fromSeed(seed);
  const habits = allHabits.filter((habit) => random.chance(0.65) && !simulatedOnly.includes(habit));
  const backups = habits.includes('backups') ? join(directory, 'backups') : undefined;
  const epochMs = Date.now();
  const servers = new Servers({ hosts, directory, founders, epochMs, backups });
  const clusters = [servers];
  const journal = new Journal(spaces, () => servers.nowMs());
  const clients = new Clients({ target: servers, journal, habits, random: random.fork('clients') });
  const operator = new Operator({ target: servers, journal, habits, random: random.fork('operator') });
  const problems: string[] = [];
  const notes = [habits.join()];
  // Primaries change with each fault, and for balance at any time.
  const failovers = [{ fromMs: 0, untilMs: Infinity }];
  const circumstances = () => ({ epochMs, clockErrorMs: 500, hasLostDisk: servers.hasLostDisk, failovers });
  const eventually = async (what: string, holds: () => Promise<boolean>): Promise<void> => {
    for (const untilMs = performance.now() + patienceMs; !(await holds()); await pause(500))
      if (performance.now() > untilMs) throw new Error(`not within ${patienceMs / 1_000} s: ${what}`);
  };

  async function breakThings(target: Servers, isOver: () => boolean): Promise<void> {
    const faults = faultsOf(target, random, options.faults);
    while (!isOver()) {
      const [name, server] = [random.pick(Object.keys(faults)), random.pick([...target.members])];
      notes.push(`${(target.nowMs() / 1_000).toFixed(3)} s: ${name}, server ${server}`);
      await faults[name]!(server).catch((error: Error) => problems.push(`${name}: ${error.message}`));
      hosts.connect();
      count(name);
      // Requests that succeed are what the model judges, so the cluster is whole for most of the time.
      await pause(3_000 + random.below(6_000));
      for (const ended of target.ended()) {
        problems.push(`server ${ended} has ended by itself`);
        target.start(ended);
      }
    }
  }

  async function work(): Promise<void> {
    const untilMs = servers.nowMs() + forMs;
    const isOver = (): boolean => servers.nowMs() > untilMs;
    const changeMachines = async (): Promise<void> => {
      if (habits.includes('lost-disk')) {
        await pause(random.below(10_000));
        await servers.end(3);
        servers.loseDisk(3);
        servers.start(3);
        count('lost disk');
      }
      if (habits.includes('joiner')) servers.join(nodes + 1);
      await breakThings(servers, isOver);
    };
    await Promise.all([clients.work(16, 800, isOver), operator.work(forMs, isOver), changeMachines()]);
  }

  /** Replicas may lag, so they are read until they agree with the model. No waiting corrects what a client was told. */
  async function compareReplicas(): Promise<void> {
    const told = new Set(violationsOf(judge(journal, circumstances())));
    let found: readonly string[] = [];
    await eventually('the replicas agree with the model', async () => {
      if (!(await servers.areSettled())) return false;
      const replicas = await servers.replicas();
      const settled = await readReplicas(
        servers,
        journal,
        (space) => replicas?.get(space) ?? servers.nodes().slice(0, 1),
      );
      found = violationsOf(judge(journal, circumstances(), settled)).filter((text) => !told.has(text));
      return settled !== undefined && found.length === 0;
    }).catch((error: Error) => problems.push(error.message, ...found));
    for (const space of spaces) await clients.readPolicy(space, servers.nodes()[0]!);
  }

  async function restore(from: string): Promise<void> {
    const fresh = new Servers({ hosts, directory: join(directory, 'restored'), founders, epochMs });
    clusters.push(fresh);
    await eventually('a new cluster forms', () => fresh.areSettled());
    let to = random.chance(0.5) ? 'latest' : new Date(epochMs + 10_000 + random.below(forMs)).toISOString();
    let takenAt: string | undefined;
    const breaking = breakThings(fresh, () => takenAt !== undefined);
    // The first attempts are killed at any point.
    for (let attempt = 1; takenAt === undefined; attempt++) {
      const url = fresh.urlOf(random.pick(fresh.nodes()));
      const command = [engram, 'restore', '--from', from, '--to', to, '--url', url, '--json'];
      const timeout = attempt < 4 ? 500 + random.below(3_000) : patienceMs;
      const { stdout, stderr } = await new Promise<{ stdout: string; stderr: string }>((done) =>
        execFile(process.execPath, command, { timeout, killSignal: 'SIGKILL' }, (_, out, err) =>
          done({ stdout: out, stderr: err }),
        ),
      );
      notes.push(`restore to ${to}: ${stdout}${stderr}`);
      to = /nearest restore point is --to (\S+Z)/.exec(stdout + stderr)?.[1] ?? to;
      takenAt = /"taken_at": ?"([^"]+)"/.exec(stdout)?.[1];
      // It was killed after its last request.
      if (/was restored into it/.test(stdout + stderr) && to !== 'latest') takenAt = to;
      else if (/was restored into it/.test(stdout + stderr)) takenAt = '';
      if (attempt === 30) takenAt = (problems.push(`the restore does not end: ${stdout}${stderr}`), '');
    }
    await breaking;
    if (takenAt === '') return;
    const atMs = Date.parse(takenAt) - epochMs;
    const moment = { fromMs: atMs - cutMs, untilMs: atMs + cutMs };
    await eventually(
      'the restored cluster is read',
      async () => (await fresh.areSettled()) && readRestored(fresh, journal, moment),
    );
    count('restore');
  }

  const endAll = (): Promise<unknown> => Promise.all([...founders, nodes + 1].map((server) => servers.end(server)));
  try {
    await eventually('the cluster forms', () => servers.areSettled());
    await work();
    await compareReplicas();
    if (habits.includes('purges')) {
      const untilMs = servers.nowMs() + patienceMs;
      const report = await operator.purge(() => servers.nowMs() > untilMs);
      if (report?.state !== 'done') problems.push(`the last purge does not end: ${JSON.stringify(report)}`);
    }
    await endAll();
    if (backups !== undefined) await restore(backups);
  } catch (error) {
    problems.push((error as Error).message);
  } finally {
    await endAll();
  }
  for (const { kinds, outcome } of journal.calls) if (outcome === 'ok') for (const kind of kinds) count(kind);
  count('acknowledged', journal.acknowledged);
  writeFileSync(join(directory, 'servers.log'), clusters.map(({ output }) => output).join(''));
  writeFileSync(join(directory, 'round.log'), [...notes, JSON.stringify([...journal.spaces])].join('\n'));
  return [...problems, ...violationsOf(judge(journal, circumstances()))];
}
