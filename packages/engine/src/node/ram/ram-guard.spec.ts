import { setImmediate as nextTurn } from 'node:timers/promises';
import { ManualClock } from '@engram/kernel';
import type { RecallIndexes } from '@engram/memory';
import { expect, test, vi } from 'vitest';
import { machineRam } from './machine-ram.js';
import { RamGuard } from './ram-guard.js';

test('a purge shrinks the heap once, when a node that had much data has little @slow', async () => {
  const host = machineRam();
  const shrunkAt: number[] = [];
  const indexes = { dataBytes: 0, missing: 0 };
  const shrink = (): Promise<void> => (shrunkAt.push(indexes.dataBytes / 2 ** 20), host.shrink!());
  const read = () => [{ kind: 'physical', limitBytes: 2, usedBytes: 1 } as const];
  const guard = new RamGuard({ ...host, read, shrink }, new ManualClock(), undefined);
  for (const mebibytes of [8, 0, 100, 40, 1, 2]) {
    indexes.dataBytes = mebibytes * 2 ** 20;
    guard.grown(indexes as RecallIndexes);
    await guard.purged();
  }
  expect(shrunkAt).toEqual([1]);
});

async function purgedNode(usedBytes: number) {
  const node = { dataBytes: 2 ** 30, missing: 0, idleMs: 0, shrinks: 0 };
  const clock = Object.assign(new ManualClock(), { idleMs: () => node.idleMs });
  const read = () => [{ kind: 'physical', limitBytes: 100, usedBytes } as const];
  const host = { limitBytes: 100, read, collectGarbage() {}, shrink: async () => void node.shrinks++ };
  const guard = new RamGuard(host, clock, undefined);
  guard.grown(node);
  guard.start({ add() {} }, undefined);
  node.dataBytes = 0;
  await guard.purged();
  const shrinksAfterSecond = (idleShare: number): number => {
    node.idleMs += 1_000 * idleShare;
    clock.advance(1_000);
    return node.shrinks;
  };
  return { node, shrinksAfterSecond };
}

test('the shrink waits for three idle seconds in a row', async () => {
  const { shrinksAfterSecond } = await purgedNode(10);
  expect([1, 1, 0.8, 1, 1, 1, 1, 1, 1].map(shrinksAfterSecond)).toEqual([0, 0, 0, 0, 0, 1, 1, 1, 1]);
});

test('a node that fills again before its rest does not shrink', async () => {
  const { node, shrinksAfterSecond } = await purgedNode(10);
  node.dataBytes = 2 ** 30;
  expect([1, 1, 1, 1].map(shrinksAfterSecond)).toEqual([0, 0, 0, 0]);
});

test('a node that is short of RAM shrinks at once', async () => {
  expect((await purgedNode(85)).node.shrinks).toBe(1);
});

const MiB = 2 ** 20;

/** A guard of a machine with 100 MiB, whose usage the test sets. */
function guarded() {
  const reading = { kind: 'cgroup' as const, limitBytes: 100 * MiB, usedBytes: 0 };
  const host = { limitBytes: 100 * MiB, read: () => [reading], collectGarbage: vi.fn(), shrink: vi.fn() };
  const indexes = { dataBytes: 1, missing: 0, drop: vi.fn(() => 0), rebuild: vi.fn() };
  const [clock, log, lacksRoomWhile] = [new ManualClock(), { info: vi.fn(), warn: vi.fn(), error() {} }, vi.fn()];
  const guard = new RamGuard(host, clock, log);
  const use = (mebibytes: number) => {
    reading.usedBytes = mebibytes * MiB;
    guard.grown(indexes);
    return guard.shortage;
  };
  use(10);
  guard.start({ add() {} }, { lacksRoomWhile });
  return { guard, host, indexes, clock, log, use, gossiped: lacksRoomWhile.mock.calls[0]![0] };
}

test('a purge shrinks the heap once after the data has fallen from 16 MiB to 4 MiB', async () => {
  const { guard, host, indexes, use } = guarded();
  const shrinks = [];
  for (indexes.dataBytes of [16 * MiB - 1, 0, 16 * MiB, 4 * MiB + 1, 4 * MiB, 0]) {
    use(10);
    await guard.purged();
    shrinks.push(host.shrink.mock.calls.length);
  }
  expect(shrinks).toEqual([0, 0, 0, 0, 1, 1]);
});

test('a shortage is told to clients, other nodes and the log, and so is its end', () => {
  const { guard, indexes, log, use, gossiped } = guarded();
  const usage = (percent: number) => `the node uses ${percent} % of the 100 MiB that its cgroup allows`;
  expect([use(70), guard.isFull]).toEqual([`RAM is running low: ${usage(70)}; stores are refused at 80 %`, false]);
  expect([use(80), guard.isFull, gossiped()]).toEqual([
    `RAM is full: ${usage(80)}; stores are refused`,
    true,
    'its RAM is full',
  ]);
  expect(guard.refusal()).toMatchObject({ code: 'capacity_exhausted', details: { limit: 100 * MiB, resource: 'ram' } });
  indexes.dataBytes = 0;
  expect(use(80)).toContain('stores only reuse the room of forgotten memories');
  expect([use(10), gossiped(), log.warn.mock.calls.length, log.info.mock.calls.length]).toEqual([
    undefined,
    undefined,
    3,
    1,
  ]);
});

test('indexes are dropped near the limit, and rebuilt after a pause, one attempt at a time', async () => {
  const { indexes, clock, log, use } = guarded();
  indexes.drop.mockImplementation(() => (indexes.missing++, 10 * MiB));
  indexes.rebuild.mockRejectedValueOnce(new Error('no RAM')).mockResolvedValue(2);
  expect(use(90)).toContain('the recall index of 1 space:');
  expect(indexes.drop.mock.calls).toEqual([[expect.closeTo(10 * MiB)]]);
  expect(use(97)).toContain('the recall index of 2 spaces:');
  use(50);
  const attempts = [];
  for (const ms of [1_900, 300, 1_900, 100]) {
    clock.advance(ms);
    await nextTurn();
    attempts.push(indexes.rebuild.mock.calls.length);
  }
  expect([attempts, indexes.rebuild.mock.lastCall![0]]).toEqual([[0, 1, 1, 2], 35 * MiB]);
  expect(log.info.mock.calls).toMatchObject([[{ spaces: 2 }, 'rebuilt recall indexes']]);
});
