import { describe, expect, test } from 'vitest';
import { runPodTrial } from './pod-trial.js';
import { plannedSetUpOf, setUpOf } from './stories.js';

describe.each([
  ['a plain leave', 1],
  ['a permanent leave', 2],
])('with new names, no lasting disks and %s', (_leave, seed) => {
  test.each([
    ['a default rollout of eight pods loses no write', 'rollout-of-8'],
    ['ten pods scale to three and lose no write', '10-to-3'],
    ['a cluster survives a crash after a deploy', 'deploy-then-crash'],
    ['three pods scale to one and grow again', '3-to-1'],
  ])('%s', async (_title, story) => {
    const { violations, excuse } = await runPodTrial(setUpOf(seed, story));
    expect({ violations, excuse }).toEqual({ violations: [], excuse: undefined });
  });
});

const returning = { size: 3, leave: 'returning' };
const restart = {
  controller: 'stateful-set',
  keepsDisks: true,
  changes: [
    { kind: 'wait', ms: 1_000 },
    { kind: 'restart', pods: 2 },
  ],
};

test.each([
  [
    'a bad release and its rollback',
    { size: 4, visit: { kind: 'bad release', at: 0, lifeMs: 8_000, undoAfterMs: 9_000 } },
    {},
  ],
  ['a job beside one pod', { size: 1, visit: { kind: 'jobs', at: 0, count: 1, lifeMs: 3_000, end: 'close' } }, {}],
  ['jobs beside three', { size: 3, visit: { kind: 'jobs', at: 0, count: 3, lifeMs: 8_000, end: 'exit' } }, {}],
  ...['cut', 'pause', 'full disk'].map((kind) => [
    `a ${kind} while pods restart`,
    { ...returning, fault: { kind, afterMs: 0, forMs: 12_000 } },
    restart,
  ]),
])('no copy is lost to %s', async (_title, troubles, plan) => {
  const setUp = {
    ...setUpOf(2, '3-to-1'),
    partitions: 4,
    timers: { probationMs: 10_000, lostMs: 8_000, stabilizationMs: 2_000 },
  };
  const { violations, excuse } = await runPodTrial({
    ...setUp,
    ...troubles,
    plan: { ...setUp.plan, changes: [], ...plan },
  });
  expect({ violations, excuse }).toEqual({ violations: [], excuse: undefined });
});

test.each([1, 2])('a cluster of %i comes back from the loss of a machine, and its tokens rise', async (size) => {
  const setUp = setUpOf(1, 'deploy-then-crash');
  const changes = [{ kind: 'crash', of: 'machine', afterMs: 5_000 }] as const;
  const { violations, excuse } = await runPodTrial({ ...setUp, size, plan: { ...setUp.plan, changes } });
  expect({ violations, excuse }).toEqual({ violations: [], excuse: 'crash among fewer than three' });
});

test.each([
  ['a node that has just crashed gets no vote in a hand-over', 71300],
  ['a leave waits for a crashed replica that is being replaced', 71401],
  ['a node that has missed the last change of the voters stops with the others', 73280],
  ['a node that has missed the last map hears that the others have left', 85049],
  ['the pods of seed 40977 keep their majorities', 40977],
  ['the pods of seed 40888 keep their majorities', 40888],
])('%s', async (_title, seed) => {
  expect((await runPodTrial(plannedSetUpOf(seed))).violations).toEqual([]);
});

test('jobs that vanish just as all pods stop make no leave reject', async () => {
  expect((await runPodTrial(setUpOf(208))).violations).toEqual([]);
});

test.each([305, 200128, 200135, 300317])(
  'pods that all stop do not wait for vanished newcomers (seed %i)',
  async (seed) => {
    expect((await runPodTrial(setUpOf(seed))).violations).toEqual([]);
  },
);

test('a move from one pod of a bad release to another costs no majority', async () => {
  expect((await runPodTrial(setUpOf(200392))).violations).toEqual([]);
});

test('a recovery waits for room on the disk of its node', async () => {
  expect((await runPodTrial(setUpOf(300090))).violations).toEqual([]);
});

test('a node gets ready among three voters that were five, while the lost one stays away', async () => {
  expect((await runPodTrial(setUpOf(500394))).violations).toEqual([]);
});

test('a node says so when it leaves a successor behind that is cut off', async () => {
  expect(await runPodTrial(setUpOf(510189))).toMatchObject({ violations: [], excuse: 'leave during a fault' });
});

test.each([
  ['just after a cut has healed', 520051],
  ['for good, just after a cut has healed', 600120],
  ['while they call jobs that have vanished', 600244],
  ['beside a job that never registered', 611753],
])('all nodes stop promptly %s', async (_title, seed) => {
  expect((await runPodTrial(setUpOf(seed))).violations).toEqual([]);
});

test.each([
  ['awaits its only successor, which has crashed', 600329],
  ['awaits no job that has stopped renewing its lease', 600345],
  ['hands over after a pause of its own', 612655],
])('a leave %s', async (_title, seed) => {
  const { violations, excuse } = await runPodTrial(setUpOf(seed));
  expect([violations, excuse]).toEqual([[], undefined]);
});

test('a node that has only heard of its cluster reports the lost majority', async () => {
  expect(await runPodTrial(setUpOf(613177))).toMatchObject({ violations: [], facts: { recoveries: 1 } });
});
