import { basename } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { EngramError, ManualClock } from '@engram/kernel';
import { expect, test, vi } from 'vitest';
import { DiskGuard } from './disk-guard.js';
import { DiskReserve, makeRoomToStart } from './disk-reserve.js';

const MiB = 2 ** 20;
const diskFull = expect.objectContaining({ code: 'disk_full' });

/** Stands in for a disk of 16 MiB, on which a step is 1 MiB. It knows only the sizes of the pieces of the reserve. */
function diskWith(freeMiB: number, sizes = [MiB, MiB]) {
  const pieces = new Map(sizes.map((size, at) => [String(at), size]));
  const disk = {
    freeMiB,
    pieces,
    diskSpace: async () => ({ freeBytes: disk.freeMiB * MiB, sizeBytes: 16 * MiB }),
    list: async () => [...pieces.keys()],
    sizeOf: async (path: string) => pieces.get(basename(path)),
    remove: async (path: string) => pieces.delete(basename(path)),
    syncDirectory: vi.fn(),
  };
  return disk;
}

async function guarding(freeMiB: number, { logBytes = 0, reusableBytes = 0 } = {}) {
  const [disk, clock, logger] = [diskWith(freeMiB), new ManualClock(), { info: vi.fn(), warn: vi.fn() }];
  const purge = { hasten: vi.fn(), rollLog: vi.fn(() => true), trimLog: vi.fn() };
  const store = {
    backlog: () => ({ bytes: 0, operations: 0 }),
    status: () => ({ state: 'ok' }),
    setShortOfDisk: vi.fn(),
    purge: { usage: () => ({ usedBytes: 0, reusableBytes, copiedBytes: 0 }) },
  };
  const log = { status: () => ({ state: 'accepting', bytes: logBytes, queuedBytes: 0 }) };
  const guard = new DiskGuard({
    directory: '/data',
    files: disk,
    log,
    store,
    purge: () => purge,
    clock,
    logger,
  } as never);
  await guard.open();
  const levelAfter = async (ms: number) => (clock.advance(ms), await nextTurn(), guard.level);
  return { guard, disk, logger, purge, store, levelAfter };
}

test('the store commits in small steps while the disk is full, and only then', async () => {
  const { disk, store, levelAfter } = await guarding(5);
  expect(store.setShortOfDisk).not.toHaveBeenCalled();
  for (disk.freeMiB of [1.9, 1.9, 5]) await levelAfter(1_000);
  expect(store.setShortOfDisk.mock.calls).toEqual([[true], [false]]);
});

test('stores are counted between readings, refused beyond their room, and resume with half a step to spare', async () => {
  const { guard, disk, logger, levelAfter } = await guarding(5);
  guard.admit(100, 0);
  expect([guard.fits(MiB - 100, 0), guard.fullReason]).toEqual([true, undefined]);
  expect(() => guard.admit(MiB - 99, 0)).toThrow(diskFull);
  expect([guard.fits(0, 0), guard.fullReason]).toEqual([
    false,
    'the disk is full: the last 7 MiB are kept for forgetting and purging; stores are refused',
  ]);
  const levels = [];
  for (disk.freeMiB of [2.4, 2.5, 2, 1.9]) levels.push(await levelAfter(1_000));
  expect([levels, logger.warn.mock.calls.length, logger.info.mock.calls.length]).toEqual([
    ['low', 'ok', 'ok', 'low'],
    2,
    1,
  ]);
});

test('a full node takes replicated stores up to its last half step, and beyond it only for a quorum', async () => {
  const { guard, levelAfter } = await guarding(1.25);
  guard.admitReplicated(MiB / 4, 0);
  expect(() => guard.admitReplicated(1, 0)).toThrow(diskFull);
  expect(guard.fullReason).toContain('the replicas of this node fall behind');
  expect([await levelAfter(2_999), await levelAfter(1)]).toEqual(['exhausted', 'low']);
  guard.cluster = { isNeededForQuorum: () => true, isLogFull: () => false, checkRoom() {} };
  expect(() => guard.admitReplicated(MiB, 0)).not.toThrow();
});

test('a full node rolls its log once, trims it, and hastens a purge every ten seconds, if these gain room', async () => {
  for (const [usage, calls] of [
    [{}, [1, 0, 0]],
    [{ logBytes: 2 * MiB, reusableBytes: MiB }, [1, 3, 2]],
  ] as const) {
    const { purge, levelAfter } = await guarding(1, usage);
    for (const ms of [1_000, 9_000, 1_000]) await levelAfter(ms);
    expect([purge.rollLog, purge.trimLog, purge.hasten].map(({ mock }) => mock.calls.length)).toEqual(calls);
  }
});

test('one step of the reserve is released unasked, and the next for a forget, which is tried for four seconds', async () => {
  const { guard, disk, levelAfter } = await guarding(0);
  await levelAfter(1_000);
  expect(disk.pieces.size).toBe(1);
  const forget = vi.fn().mockRejectedValue(new EngramError('disk_full', 'No room.'));
  const outcome = guard.wayOut(forget).catch((error: unknown) => error);
  for (let step = 0; step < 20; step++) await levelAfter(250);
  expect([forget.mock.calls.length, disk.pieces.size]).toEqual([17, 0]);
  expect(await outcome).toEqual(diskFull);
});

test('a forget that may have happened, or has failed for another reason, is not repeated', async () => {
  const { guard } = await guarding(5);
  for (const error of [
    new EngramError('disk_full', 'No room.', { details: { indeterminate: true } }),
    new EngramError('unavailable', 'Away.'),
  ])
    expect(
      await Promise.race([guard.wayOut(() => Promise.reject(error)).catch((thrown: unknown) => thrown), nextTurn()]),
    ).toBe(error);
});

test('a purge gets the whole reserve, and a full node takes no replicated store meanwhile', async () => {
  const { guard, disk } = await guarding(1, { logBytes: 5 });
  expect([guard.canFree(2 * MiB + 5), guard.canFree(2 * MiB + 6)]).toEqual([true, false]);
  await guard.lend(async () => expect(() => guard.admitReplicated(1, 0)).toThrow(diskFull));
  expect([disk.pieces.size, guard.level]).toEqual([0, 'exhausted']);
  expect(() => guard.admitReplicated(1, 0)).not.toThrow();
});

test('a reserve drops a piece that was cut, and shrinks to one piece more than it needs', async () => {
  const disk = diskWith(9, [MiB, 5, MiB, MiB]);
  await (await DiskReserve.open(disk as never, '/data')).resize(MiB, new AbortController().signal);
  expect([[...disk.pieces.keys()], disk.syncDirectory.mock.calls.length]).toEqual([['0', '2'], 1]);
});

test.each([
  [1, 3],
  [0.9, 1],
])('a start with %d MiB free leaves %i of three pieces', async (freeMiB, left) => {
  const disk = diskWith(freeMiB, [MiB, MiB, MiB]);
  await makeRoomToStart(disk as never, '/data');
  expect(disk.pieces.size).toBe(left);
});
