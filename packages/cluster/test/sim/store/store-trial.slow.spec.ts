import { expect, onTestFinished, test } from 'vitest';
import { nightly } from '../../../../../tools/testing/test-tier.js';
import { Cluster } from '../../../src/testing/simulate-cluster.js';
import { scheduleInFullStore } from './full-cache.js';
import { formatsUpTo } from './operator.js';
import { drawLastingPlan, drawPlan, plainPlan, type moments, type Plan } from './plan.js';
import { admitForks, evictAnything, ignoreLeases, refuseLocks, releaseAtOnce, storeBugs } from './planted-bugs.js';
import { runStoreTrial } from './store-trial.js';

async function problemsOf(plan: Partial<Plan>): Promise<string> {
  const { violations, voidBecause } = await runStoreTrial({ ...plainPlan, ...plan });
  return [...violations, ...voidBecause].join('\n');
}

test.each([1, 2, 3, 4, ...nightly(5, 6, 7, 8, 9, 10, 49_126)])(
  'the guarantees hold through the plan of seed %i',
  async (seed) => {
    expect(await problemsOf(drawPlan(seed))).toBe('');
  },
);

test.each([2, 8, 25, 44, ...nightly(3, 5, 7, 16, 19, 20, 30)])(
  'calls succeed and the status is true while the condition of seed %i lasts',
  async (seed) => {
    expect(await problemsOf(drawLastingPlan(seed))).toBe('');
  },
);

test('a steady load, short leases and a rollout get through links of 290 ms', async () => {
  const events = [{ kind: 'steady load' }, { kind: 'rollout' }] as const;
  expect(await problemsOf({ seed: 103, roundTripMs: 290, events })).toBe('');
});

test('one partition with a small log keeps up with the steady load of five nodes', async () => {
  const plan = { nodes: 5, partitions: 1, hasSmallLog: true, events: [{ kind: 'steady load' }] } as const;
  expect(await problemsOf({ ...plan, seed: 1, roundTripMs: 290 })).toBe('');
});

test('a trial reaches the rules that keep a log short', async () => {
  const events = [{ kind: 'deposed primaries' }, { kind: 'failover', moment: 'after a write' }] as const;
  const { violations, facts } = await runStoreTrial({ ...plainPlan, seed: 123, events });
  expect(violations).toEqual([]);
  for (const rule of ['a segment is finished early', 'a log is trimmed to its live data', 'a trimmed log is replayed'])
    expect(facts).toHaveProperty([rule]);
});

test('a run without an acknowledged write is void', async () => {
  expect(await problemsOf({ nodes: 1, clients: 0 })).toBe('the history has no acknowledged write');
});

const illegal = /^history: \S+ Illegal/m;

test.each<[string, (typeof moments)[number]]>([
  ['a repeated call runs again', 'before a response'],
  ['a new primary ignores open batches', 'after a write'],
  ['a read trusts its primary', 'before a read'],
  ['a batch runs on arrival', 'during a write'],
])('Porcupine notices if %s', async (bug, moment) => {
  const plan = { ballast: 0, events: [{ kind: 'failover', moment }] } as const;
  expect(await problemsOf(plan)).toBe('');
  onTestFinished(storeBugs[bug]());
  expect(await problemsOf(plan)).toMatch(illegal);
});

// No replica forks in a run whose snapshot ends before its sender is gone.
test('most runs notice if a forked replica counts toward quorums', async () => {
  onTestFinished(admitForks());
  const events = [{ kind: 'lost majority and primary', isMidSnapshot: true, primaryLastsMs: 500 }] as const;
  const problems = [];
  for (const seed of [1, 2, 3, 4, 5]) problems.push(await problemsOf({ seed, ballast: 0, hasSmallLog: true, events }));
  expect(problems.filter((each) => illegal.test(each)).length).toBeGreaterThanOrEqual(3);
});

test.each<[string, () => () => void, Partial<Plan>, RegExp]>([
  ['calls overtake an update', releaseAtOnce, {}, /calls on one key have returned/],
  ['any key is evicted', evictAnything, { hasFullCache: true }, /^lost:/m],
  ['a holder ignores its lease', ignoreLeases, { events: [{ kind: 'paused lock holder' }] }, /^locks: two/m],
  ['every lock is refused', refuseLocks, {}, /No lock is granted/],
])('the trial notices if %s', async (_, plant, plan, violation) => {
  onTestFinished(plant());
  expect(await problemsOf(plan)).toMatch(violation);
});

test('a small bound shows that the rule of format 4 leaves no room for a schedule', async () => {
  const node = { storeBytesMax: 100_000, policies: { partitions: 1 } };
  const cluster = new Cluster({ seed: 1, node }, { formats: formatsUpTo(4) });
  await cluster.run(10_000, () => cluster.nodes.every(({ isReady }) => isReady));
  await expect(cluster.settle(cluster.nodes[0].within(scheduleInFullStore))).rejects.toThrow('keeps a schedule');
});
