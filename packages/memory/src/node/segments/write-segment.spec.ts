import { ManualClock } from '@engram/kernel';
import { expect, onTestFinished, test, vi } from 'vitest';
import { memoryWith } from '../../../test/memory-fixtures.js';
import { limitAllocations } from '../../core/growable.js';
import { GuardedTable } from '../../core/table/guarded-table.js';
import { MemoryTable } from '../../core/table/memory-table.js';
import { SegmentEncoder } from './segment-codec.js';
import { writeSegment } from './write-segment.js';

const mebibyte = 2 ** 20;
const halfMillion = 'x'.repeat(mebibyte / 2);

/** The image is a mock, because a table of its size takes long to fill. The disk stands still until `finish`. */
function writingToSlowDisk(hasRoom = true) {
  const table = new GuardedTable(new MemoryTable());
  vi.spyOn(table.asApplied, 'image').mockReturnValue({ numbers: [], arrays: [new Uint8Array(16 * mebibyte).fill(1)] });
  vi.spyOn(table.asApplied, 'add').mockReturnValue(undefined);
  const copyRest = vi.spyOn(SegmentEncoder.prototype, 'copyRest');
  onTestFinished(() => void vi.restoreAllMocks());
  let letWrite;
  const write = async (_file, _bytes, chunks) => {
    await new Promise((resolve) => (letWrite = resolve));
    for (const _chunk of chunks);
  };
  const clock = new ManualClock();
  const parts = {
    files: { write },
    clock,
    expiryTimes: { of: () => [] },
    hasRoomFor: () => hasRoom,
  };
  const written = writeSegment(parts, 1, { space: 'notes' }, table, { isCancelled: false });
  const copiedBytes = () => 16 * mebibyte - (copyRest.mock.contexts[0]?.restBytes ?? 16 * mebibyte);
  return {
    table,
    copiedBytes,
    clock,
    /** Adds changes of a little over 1 MiB each. Their texts are never read. */
    change(count) {
      for (let left = count; left > 0; left--) table.add(memoryWith(`m${table.accepted}`, halfMillion));
    },
    /** The MiB that were left to copy after each step. */
    steps: () => copyRest.mock.calls.map(([restBytes]) => restBytes / mebibyte),
    finish() {
      letWrite();
      return written;
    },
  };
}

test.each([
  ['changes that come faster than the disk writes', ({ change }) => change(2)],
  ['a reader behind a change', ({ change, table }) => (change(1), table.enter({ revoke() {} }))],
])('for %s, the table is copied over several turns, and then let go', async (_, urge) => {
  const writing = writingToSlowDisk();
  const { table, clock, steps } = writing;
  urge(writing);
  expect([steps(), table.applied]).toEqual([[], 0]);
  clock.advance(1);
  expect([steps(), table.applied]).toEqual([[12, 8, 4, 0], table.accepted]);
  await expect(writing.finish()).resolves.toMatchObject({ fileBytes: 16 * mebibyte });
});

test('for a reader that cannot wait, the table is copied at once', async () => {
  const { table, change, steps, finish } = writingToSlowDisk();
  change(1);
  table.forReading();
  expect([steps(), table.applied]).toEqual([[0], 1]);
  await expect(finish()).resolves.toMatchObject({ fileBytes: 16 * mebibyte });
});

test.each([
  ['half of the room for changes is left', true, 1],
  ['there is no RAM for a copy, and no writer waits', false, 3],
])('nothing is copied or given up while %s', async (_, hasRoom, changes) => {
  const { table, change, clock, steps, finish } = writingToSlowDisk(hasRoom);
  change(changes);
  clock.advance(1);
  await expect(finish()).resolves.toMatchObject({ file: 1 });
  expect([steps(), table.applied]).toEqual([[], changes]);
});

test('without RAM for a copy, a segment that is in the way is given up', async () => {
  const { table, change, clock, steps, finish } = writingToSlowDisk(false);
  change(4);
  clock.advance(1);
  expect([steps(), table.isFree]).toEqual([[], true]);
  await expect(finish()).rejects.toThrow('there is no RAM for a copy');
});

test('a table without waiting changes is read beside the writer', async () => {
  const { table, clock, copiedBytes, finish } = writingToSlowDisk();
  expect(table.enter({ revoke() {} })).toBe(true);
  table.forReading();
  clock.advance(1);
  expect(copiedBytes()).toBe(0);
  await finish();
});

test('a copy that an rlimit has no room for is not begun, and not asked for with each change', async () => {
  const fits = vi.fn(() => false);
  const { change, clock, steps, finish } = writingToSlowDisk();
  limitAllocations((bytes) => bytes < 16 * mebibyte || fits());
  onTestFinished(() => limitAllocations(undefined));
  change(3);
  clock.advance(1);
  expect([steps(), fits.mock.calls.length]).toEqual([[], 1]);
  await expect(finish()).resolves.toMatchObject({ file: 1 });
});
