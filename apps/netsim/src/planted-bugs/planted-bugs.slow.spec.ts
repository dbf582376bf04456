import { expect, test } from 'vitest';
import { checkers } from '../checkers/index.js';
import { planOf } from '../plan.js';
import { runPlan } from '../run-plan.js';
import { scenarioNamed } from '../scenarios/index.js';
import { GroundTruth } from '../ground-truth.js';
import { plantedBugs } from './index.js';

/** Seeds with which the killed node does not have the planted bug. */
const seeds = ['2', '3'];
/** Among eight nodes, all find a death by themselves within the limit in one run of ten. */
const sizes: Record<string, { nodes: number }> = { 'keeps-news-to-itself': { nodes: 16 } };

test.each(plantedBugs.flatMap((flaw) => seeds.map((seed) => ({ ...flaw, seed }))))(
  '$name is found by $caughtBy in $scenario, seed $seed',
  ({ name, caughtBy, scenario, seed }) => {
    const { report } = runPlan(planOf(scenarioNamed(scenario), { seed, flaw: name, ...sizes[name] }));
    expect(report.verdict).toBe('failed');
    expect(report.checks.filter(({ violations }) => violations.length > 0).map(({ checker }) => checker)).toContain(
      caughtBy,
    );
  },
);

test('every checker has a planted bug that it finds', () => {
  const plan = planOf(scenarioNamed('kill-one'), { seed: '1' });
  const world = { at: () => undefined };
  const names = checkers.map((make) => make({ plan, truth: new GroundTruth(plan), cluster: { world } as never }).name);
  expect(new Set(plantedBugs.map(({ caughtBy }) => caughtBy))).toEqual(new Set(names));
});

test('an exception of a core is reported as a violation', () => {
  const plan = planOf(scenarioNamed('kill-one'), { seed: '1' });
  const { report } = runPlan({
    ...plan,
    schedule: [
      { atMs: 500, kind: 'move-address', address: 'n1:7946', to: 'n2' },
      { atMs: 600, kind: 'kill', node: 'n1' },
      { atMs: 700, kind: 'restart', node: 'n1' },
    ],
  });
  // The restarted node has no address, which the core refuses.
  expect(report).toMatchObject({
    verdict: 'failed',
    checks: [{ checker: 'no-crash', violations: [expect.stringMatching(/address of a member/)] }],
  });
});
