import { expect, test } from 'vitest';
import { runPodTrial } from './pod-trial.js';
import { setUpOf } from './stories.js';

test.each([
  ['a default rollout of eight pods loses no write', 'rollout-of-8'],
  ['ten pods scale to three and lose no write', '10-to-3'],
  ['a cluster survives a crash after a deploy', 'deploy-then-crash'],
  ['three pods scale to one and grow again', '3-to-1'],
])('with new names, no lasting disks and a permanent leave, %s', async (_title, story) => {
  const { violations, excuse } = await runPodTrial(setUpOf(2, story));
  expect({ violations, excuse }).toEqual({ violations: [], excuse: undefined });
});

test('with lasting disks and a plain leave, five pods roll, scale to three, and keep three copies', async () => {
  const setUp = setUpOf(1, '10-to-3');
  const changes = [{ kind: 'rollout' }, { kind: 'scale', to: 3 }];
  const plan = { ...setUp.plan, controller: 'stateful-set', keepsDisks: true, changes };
  const { violations, excuse } = await runPodTrial({ ...setUp, leave: 'plain', size: 5, partitions: 4, plan });
  expect({ violations, excuse }).toEqual({ violations: [], excuse: undefined });
});

test('six such pods scale to three while two of those three are evicted, and no majority is lost', async () => {
  const setUp = setUpOf(1, '10-to-3');
  const changes = [
    { kind: 'scale', to: 3 },
    { kind: 'drain', pods: 2 },
  ];
  const plan = { ...setUp.plan, controller: 'stateful-set', isOrdered: false, keepsDisks: true, changes };
  const { violations, excuse } = await runPodTrial({ ...setUp, leave: 'plain', size: 6, partitions: 4, plan });
  expect({ violations, excuse }).toEqual({ violations: [], excuse: undefined });
});

const returning = { size: 3, leave: 'plain' };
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

test.each([1, 2])('the guarantees hold through the changes and troubles of seed %i', async (seed) => {
  expect((await runPodTrial(setUpOf(seed))).violations).toEqual([]);
});

test('on a slow link, a node that moves the replicas of others gets its lock meanwhile', async () => {
  expect((await runPodTrial(setUpOf(40))).violations).toEqual([]);
});
