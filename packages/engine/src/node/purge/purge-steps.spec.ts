import { setImmediate as nextTurn } from 'node:timers/promises';
import { ManualClock, parseSpaceId, Random } from '@engram/kernel';
import { expect, test, vi } from 'vitest';
import { PurgeSteps, type PurgeStepsParts, type StepRequest } from './purge-steps.js';
import { openPurges } from './open-purges.js';

/** A node with a replica of the only partition, whose log ends at entry 5 of epoch 1. */
function node() {
  const state = {
    waiting: 0,
    epoch: 1,
    seq: 5,
    committed: 5,
    entriesSetAside: 0,
    applied: 5,
    primary: 'self',
    hasData: true,
  };
  const disk = { requests: 0, ended: 0, leftovers: undefined as string | undefined };
  const driver = {
    card: { id: 'self' },
    map: () => ({ table: [{ primary: state.primary, followers: [] }] }),
    partitionOf: () => 0,
    progress: () => undefined,
    hasApplied: ({ seq }: { seq: number }) => seq <= state.applied,
    core: {
      partition: () => ({ ...state, position: { epoch: state.epoch, seq: state.seq } }),
      replicas: { hasData: () => state.hasData },
    },
  } as unknown as PurgeStepsParts['driver'];
  const request = () => {
    const number = ++disk.requests;
    return () => disk.ended >= number;
  };
  const local = { heldBy: undefined, leftovers: async () => disk.leftovers, request };
  const steps = new PurgeSteps({ driver, local, handOver: () => state.waiting, dropForeignPatterns: () => {} });
  const ask = (step: StepRequest['step'], more: Partial<StepRequest> = {}) =>
    steps.answer({ purge: 'one', step, positions: [[0, 1, 5]], ...more });
  return { state, disk, ask, stateOf: async (...asked: Parameters<typeof ask>) => (await ask(...asked)).state };
}

test('a node has handed over once none of its provisional writes waits', async () => {
  const { state, stateOf } = node();
  state.waiting = 1;
  expect(await stateOf('hand-over')).toBe('waiting');
  state.waiting = 0;
  expect(await stateOf('hand-over')).toBe('done');
});

test('a node has settled once a quorum has its entries, and diverged ones at their new position', async () => {
  const { state, ask, stateOf } = node();
  state.committed = 4;
  expect(await stateOf('settle')).toBe('waiting');
  Object.assign(state, { epoch: 2, seq: 6, committed: 6, entriesSetAside: 1 });
  expect(await stateOf('settle')).toBe('waiting');
  Object.assign(state, { seq: 7, committed: 7, entriesSetAside: 0 });
  expect(await ask('settle')).toEqual({ state: 'done', positions: [[0, 2, 7]] });
});

test.each([{}, { space: parseSpaceId('notes') }])(
  'a node passes the barrier %o only with the forgets of all nodes',
  async (more) => {
    const { state, stateOf } = node();
    state.applied = 4;
    expect(await stateOf('apply', more)).toBe('waiting');
    state.applied = 5;
    expect(await stateOf('apply', more)).toBe('done');
  },
);

test('a disk is purged after the forgets are applied, or a replica that has moved is gone', async () => {
  const { state, disk, stateOf } = node();
  Object.assign(state, { applied: 4, primary: 'other' });
  expect([await stateOf('purge'), disk.requests]).toEqual(['waiting', 0]);
  state.hasData = false;
  expect([await stateOf('purge'), disk.requests]).toEqual(['working', 1]);
  disk.ended = 1;
  expect(await stateOf('purge')).toBe('done');
  // A new replica may have been filled from a log that still had the text.
  Object.assign(state, { applied: 5, primary: 'self' });
  expect([await stateOf('purge'), disk.requests]).toEqual(['working', 2]);
  Object.assign(disk, { ended: 2, leftovers: 'damaged files' });
  expect(await stateOf('purge')).toBe('blocked');
});

test('a node has not settled while an entry waits for its disk', async () => {
  const { state, ask, stateOf } = node();
  Object.assign(state, { queued: { epoch: 1, seq: 6 }, committed: 9 });
  expect(await stateOf('settle')).toBe('waiting');
  Object.assign(state, { queued: { epoch: 1, seq: 7 }, seq: 6 });
  expect(await ask('settle')).toEqual({ state: 'done', positions: [[0, 1, 6]] });
});

test('a partition that has settled stays so at its position, whatever comes later', async () => {
  const { state, ask } = node();
  await ask('settle');
  Object.assign(state, { epoch: 2, seq: 9 });
  expect(await ask('settle')).toEqual({ state: 'done', positions: [[0, 1, 5]] });
});

test('a purge hurries provisional writes, and lets followers with full disks catch up by snapshots', async () => {
  const withoutPrimary = { outstandingIn: vi.fn(() => 0).mockReturnValueOnce(1), hurry: vi.fn() };
  const purge = { request: () => () => true, leftovers: async () => undefined, followers: undefined };
  const engine = { nodeId: 'self', withoutPrimary, purge, consolidator: { dropForeign() {} } };
  const driver = {
    card: { id: 'self' },
    links: {},
    answerCall() {},
    isAlive: () => true,
    map: () => ({ roster: [{ id: 'self' }], table: [] }),
    core: { replicas: { slowestFollower: () => 'other' } },
    logRolled: vi.fn(),
    preferSnapshotsForFullDisks: vi.fn(),
  };
  const clock = new ManualClock();
  const report = vi.fn();
  void openPurges(engine as never, driver as never, { random: Random.fromSeed(1), clock } as never)
    .run(60_000)
    .then(report);
  for (let step = 0; step < 5; step++) {
    clock.advance(1_000);
    await nextTurn();
  }
  expect(report.mock.calls).toMatchObject([[{ state: 'done' }]]);
  // Once in each of the two rounds.
  expect(driver.preferSnapshotsForFullDisks).toHaveBeenCalledTimes(2);
  purge.followers.logRolled();
  for (const called of [withoutPrimary.hurry, driver.logRolled]) expect(called).toHaveBeenCalledOnce();
  expect(purge.followers.slowest()).toBe('other');
});
