import { execFileSync } from 'node:child_process';
import { resolve } from 'node:path';
import { randomFaults } from '@engram/cluster/internal/simulation';
import { Random } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import { clusterPage } from '../clusters/page/page.js';
import { clusterCommandOf, clusterPlanOf, type ClusterChoices } from '../clusters/plan.js';
import { runCluster, type ClusterReport } from '../clusters/run-cluster.js';
import { clusterScenarioNamed } from '../clusters/scenarios.js';
import { storyOf } from '../clusters/story.js';
import { allHabits } from '../model/habits.js';
import { operations } from '../model/journal.js';
import { memoryFlaws } from './flaws.js';
import { faultsFromMs, memoriesLinearizable, memoriesStorm, memoryScenarios, stormKinds } from './scenarios.js';

const storm = (seed: number, choices?: Partial<ClusterChoices>) =>
  clusterPlanOf(memoriesStorm, { seed: String(seed), ...choices });
const violationsOf = ({ checks }: ClusterReport) => checks.flatMap(({ violations }) => violations);
const reports = new Map<number, ClusterReport>();
const reportOf = async (seed: number): Promise<ClusterReport> =>
  reports.get(seed) ?? reports.set(seed, (await runCluster(storm(seed))).report).get(seed)!;

describe('a cluster of whole nodes under power cuts, kills, partitions and slow disks keeps what a quorum acknowledged', () => {
  const seen = new Map<string, number>();

  const expectToPass = (report: ClusterReport): void => {
    for (const [fact, value] of Object.entries(report.facts!)) seen.set(fact, (seen.get(fact) ?? 0) + value);
    expect(violationsOf(report), clusterCommandOf(report.plan)).toEqual([]);
    expect(report.voidBecause).toEqual([]);
  };

  test.each([7, 8, 9, 10, 12])('seed %i', async (seed) => expectToPass(await reportOf(seed)));

  // An older disk has its own scenario: beside the lost one, it would leave no sound majority.
  test('with every operation and every fault at once', async () => {
    const plan = storm(1, { nodes: 3, habits: allHabits });
    // A seed draws only a few kinds.
    const kinds = [...stormKinds, 'full-disk' as const];
    const added = kinds.flatMap((kind, at) => {
      if (plan.schedule.some(({ of }) => of === kind)) return [];
      const fromMs = faultsFromMs + 700 * at;
      const times = { fromMs, untilMs: fromMs + 1_500, everyMs: 1_000, lastsMsMax: 1_500 };
      return randomFaults(Random.fromSeed(kind), { nodes: plan.names, kinds: [kind], ...times });
    });
    const schedule = [...plan.schedule, ...added].sort((a, b) => a.atMs - b.atMs);
    expect(schedule.map(({ of }) => of)).toEqual(expect.arrayContaining(kinds));
    expectToPass((await runCluster({ ...plan, schedule })).report);
  });

  // Takeovers and lost disks weaken what is promised, and long faults keep operations from succeeding.
  test('with every operation at once, under short faults', async () => {
    const faulty = ['takeovers', 'liar', 'lost-disk', 'full-disks', 'zones', 'broken-link', 'firewall', 'bad-disk'];
    const habits = allHabits.filter((habit) => !faulty.includes(habit));
    const { report } = await runCluster(storm(1, { nodes: 3, habits, faults: ['one-way', 'slow-disk', 'partition'] }));
    expectToPass(report);
  });

  test('and enough happened to prove it', () => {
    const needed = [
      'acknowledged',
      'unknown deadline_exceeded',
      'refused unavailable',
      'refused overloaded',
      'power-cut',
      'kill',
      'blackout',
      'partition',
      'one-way',
      'pause',
      'slow-disk',
      'provisional',
      ...operations.filter((operation) => operation !== 'resolve'),
    ];
    expect(needed.filter((what) => (seen.get(what) ?? 0) === 0)).toEqual([]);
  });
});

test.each(memoryScenarios.filter((each) => each !== memoriesStorm && each !== memoriesLinearizable))(
  '$name keeps every promise, and is drawn on a timeline',
  async (scenario) => {
    const plan = clusterPlanOf(scenario, { seed: '1', nodes: scenario.nodesLeast });
    // A few clients and habits cost less. `netsim sweep memories` runs all of them.
    const habits = ['repeats', 'forgets', 'reads', 'searches', 'diary'] as const;
    const { report, history } = await runCluster({ ...plan, memories: { ...plan.memories!, clients: 12, habits } });
    expect([violationsOf(report), report.verdict]).toEqual([[], 'passed']);
    expect(Object.keys(report.facts!)).toEqual(expect.arrayContaining(['forget', 'read']));
    expect(clusterPage(report, history, storyOf(history!, report.checks), '')).toContain('is primary of partition 4');
  },
);

test.each(['1', '2'])('the history of contested ids is linearizable with seed %s', async (seed) => {
  const { report } = await runCluster(clusterPlanOf(memoriesLinearizable, { seed }));
  expect([violationsOf(report), report.verdict]).toEqual([[], 'passed']);
});

describe('the trial detects that', () => {
  const trialsMax = 20;
  const titled = memoryFlaws.map((flaw) => [flaw.summary[0]!.toLowerCase() + flaw.summary.slice(1, -1), flaw] as const);

  test.each(titled)('%s', async (_title, { name, scenario, seed, shows, caughtBy }) => {
    const said: string[] = [];
    for (let at = 0; at < trialsMax && !shows.test(said.join('\n')); at++) {
      const plan = clusterPlanOf(clusterScenarioNamed(scenario), { seed: String(seed + at), flaw: name });
      const { report } = await runCluster(plan, { endsAt: shows });
      said.push(...report.checks.find(({ checker }) => checker === caughtBy)!.violations);
    }
    expect(said.join('\n')).toMatch(shows);
  });
});

test('one seed produces the same history in every process', async () => {
  const sweep = [resolve(import.meta.dirname, '../main.ts'), 'sweep', 'memories-storm', '--seeds', '12', '--jobs', '1'];
  const printed = execFileSync(process.execPath, [...process.execArgv, ...sweep, '--verbose'], { encoding: 'utf8' });
  expect(printed).toContain(`12 ${(await reportOf(12)).hash}`);
});
