import { ManualClock } from '@engram/kernel';
import { expect, onTestFinished, test, vi } from 'vitest';
import { memoryWith } from '../../../test/memory-fixtures.js';
import { limitAllocations } from '../../core/growable.js';
import { GuardedTable, waitingLimits } from '../../core/guarded-table.js';
import { MemoryTable } from '../../core/memory-table.js';
import { SegmentEncoder } from './segment-codec.js';
import { writeSegment } from './write-segment.js';

const mebibyte = 2 ** 20;

/** The image is a mock, because a table of its size takes long to fill. The disk stands still until `finish`. */
function writingToSlowDisk(hasRoom = true) {
  const table = new GuardedTable(new MemoryTable());
  vi.spyOn(table.asApplied, 'image').mockReturnValue({ numbers: [], arrays: [new Uint8Array(16 * mebibyte).fill(1)] });
  const copyRest = vi.spyOn(SegmentEncoder.prototype, 'copyRest');
  onTestFinished(() => void vi.restoreAllMocks());
  let letWrite;
  const write = async (_file, _bytes, chunks) => {
    await new Promise((resolve) => (letWrite = resolve));
    for (const _chunk of chunks);
  };
  const parts = {
    files: { write },
    clock: new ManualClock(),
    expiryTimes: { of: () => [] },
    hasRoomFor: () => hasRoom,
  };
  const written = writeSegment(parts, 1, { space: 'notes' }, table, { isCancelled: false });
  const copiedBytes = () => 16 * mebibyte - (copyRest.mock.contexts[0]?.restBytes ?? 16 * mebibyte);
  return {
    table,
    copiedBytes,
    /** Returns how many bytes each change has copied. */
    change: (count) =>
      Array.from({ length: count }, () => {
        const before = copiedBytes();
        table.add(memoryWith(`m${table.accepted}`, 'tea'));
        return copiedBytes() - before;
      }),
    finish() {
      letWrite();
      return written;
    },
  };
}

test('changes that come faster than the disk writes share the copying of the table', async () => {
  const { change, finish } = writingToSlowDisk();
  const copied = change(waitingLimits.changesMax);
  expect(copied.filter(Boolean)).toEqual(Array(16).fill(mebibyte));
  await expect(finish()).resolves.toMatchObject({ fileBytes: 16 * mebibyte });
});

test('nothing is copied while half of the room for changes is left', async () => {
  const { change, finish } = writingToSlowDisk();
  expect(change(waitingLimits.changesMax / 2).filter(Boolean)).toEqual([]);
  await finish();
});

test('without RAM for a copy, a segment is given up only when its changes cannot wait any longer', async () => {
  const early = writingToSlowDisk(false);
  expect(early.change(waitingLimits.changesMax - 1).filter(Boolean)).toEqual([]);
  await expect(early.finish()).resolves.toMatchObject({ file: 1 });

  const late = writingToSlowDisk(false);
  late.change(waitingLimits.changesMax);
  await expect(late.finish()).rejects.toThrow('there is no RAM for a copy');
});

test('catching up copies the table and applies the changes in small steps, while more arrive', async () => {
  const { table, change, copiedBytes, finish } = writingToSlowDisk();
  const memories = vi.spyOn(table.asApplied, 'size', 'get').mockReturnValue(100_000);
  change(1_000);
  expect(table.isFarBehind).toBe(true);
  const add = vi.spyOn(table.asApplied, 'add');
  let copiedBefore = 0;
  for (const _step of table.catchUp()) {
    expect(copiedBytes() - copiedBefore).toBeLessThanOrEqual(mebibyte);
    expect(add.mock.calls.length).toBeLessThanOrEqual(64);
    change(3);
    add.mockClear();
    copiedBefore = copiedBytes();
  }
  memories.mockRestore();
  expect([table.isFarBehind, table.applied, table.size]).toEqual([false, table.accepted, table.accepted]);
  await expect(finish()).resolves.toMatchObject({ fileBytes: 16 * mebibyte });
});

test('a table without waiting changes is read beside the writer', async () => {
  const { table, copiedBytes, finish } = writingToSlowDisk();
  expect([...table.catchUp()]).toEqual([]);
  table.forReading();
  expect(copiedBytes()).toBe(0);
  await finish();
});

test('a copy that an rlimit has no room for is not begun, and not asked for with each change', async () => {
  const fits = vi.fn(() => false);
  const { change, finish } = writingToSlowDisk();
  limitAllocations((bytes) => bytes < 16 * mebibyte || fits());
  onTestFinished(() => limitAllocations(undefined));
  expect(change(waitingLimits.changesMax - 1).filter(Boolean)).toEqual([]);
  expect(fits).toHaveBeenCalledOnce();
  await expect(finish()).resolves.toMatchObject({ file: 1 });
});
