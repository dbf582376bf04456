import { describe, expect, test } from 'vitest';
import { planOf, timesOf, type Plan } from './plan.js';
import { runPlan } from './run-plan.js';
import { scenarioNamed } from './scenarios/index.js';
import { shrink } from './shrink.js';

/**
 * The planted bug makes members ignore gossip about themselves, so the views never heal after a partition in which
 * each side declared the other dead.
 */
const failing = planOf(scenarioNamed('clean-split'), { seed: '2', nodes: 6, flaw: 'forgets-to-refute' });

/** The failing plan with further faults that have no part in the failure. */
const cluttered: Plan = (() => {
  const schedule = [
    ...failing.schedule,
    { atMs: 10_500, kind: 'drift', node: 'n1', ppm: 80 } as const,
    { atMs: 11_000, kind: 'pause', node: 'n2', forMs: 300 } as const,
    { atMs: 52_500, kind: 'kill', node: 'n5' } as const,
    { atMs: 70_000, kind: 'restart', node: 'n5' } as const,
  ].sort((a, b) => a.atMs - b.atMs);
  return { ...failing, link: { loss: 0.01 }, schedule, ...timesOf(schedule, failing.preset) };
})();

describe('shrinking a failing run', async () => {
  const { report, checker, finished, attempts } = await shrink(cluttered, { checker: 'views-heal' });
  const smallest = report.plan as Plan;

  test('keeps only the relevant fault, its repair, and as few nodes as possible', () => {
    expect([checker, finished]).toEqual(['views-heal', true]);
    expect(report.plan.schedule.map(({ kind }) => kind)).toEqual(['partition', 'heal']);
    expect(report.plan.names.length).toBeLessThanOrEqual(3);
    expect(smallest.link).toEqual({});
    expect(attempts).toBeLessThan(300);
  });

  test('gives a plan that fails in the same way when it is repeated', () => {
    const again = runPlan(smallest).report;
    expect(again.hash).toBe(report.hash);
    expect(again.checks.find((check) => check.checker === 'views-heal')?.violations).not.toEqual([]);
  });

  test('stops at the maximum number of attempts and reports that it is not finished', async () => {
    const kept: boolean[] = [];
    const cut = await shrink(cluttered, {
      checker: 'views-heal',
      attempts: 3,
      onAttempt: (attempt) => kept.push(attempt.kept),
    });
    expect([cut.finished, cut.attempts, kept.length]).toEqual([false, 3, 3]);
    expect(cut.report.plan.schedule.length).toBeLessThanOrEqual(cluttered.schedule.length);
  });

  test('refuses a plan that does not fail, or only in another checker', async () => {
    await expect(shrink(planOf(scenarioNamed('kill-one'), { seed: '1' }))).rejects.toThrow(
      /nothing to shrink: no checker fails/,
    );
    await expect(shrink(failing, { checker: 'traffic' })).rejects.toThrow(
      /traffic does not fail in this run; .*views-heal.* does/,
    );
  });
});

test('a failure without a need for faults is shrunk to an empty schedule', async () => {
  const { report } = await shrink(
    planOf(scenarioNamed('kill-one'), { seed: '3', nodes: 4, flaw: 'says-everything-thrice' }),
  );
  expect(report.plan.schedule).toEqual([]);
  expect(report.plan.names.length).toBe(2);
});

test('new nodes that cause the failure stay, others are removed', async () => {
  const { report } = await shrink(planOf(scenarioNamed('address-reuse'), { seed: '2', flaw: 'cluster-unchecked' }), {
    checker: 'clusters-apart',
  });
  const kinds = report.plan.schedule.map(({ kind }) => kind);
  expect(kinds.length).toBeLessThan(5);
  expect(report.checks.find(({ checker }) => checker === 'clusters-apart')?.violations).not.toEqual([]);
});
