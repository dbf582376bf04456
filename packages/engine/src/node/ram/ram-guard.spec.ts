import { backgroundClock } from '@engram/kernel/node';
import type { RecallIndexes } from '@engram/memory';
import { expect, test } from 'vitest';
import { machineRam } from './machine-ram.js';
import { RamGuard } from './ram-guard.js';

test('a purge shrinks the heap once, when a node that had much data has little', async () => {
  const host = machineRam();
  const shrunkAt: number[] = [];
  const indexes = { dataBytes: 0, missing: 0 };
  const shrink = (): Promise<void> => (shrunkAt.push(indexes.dataBytes / 2 ** 20), host.shrink!());
  const read = () => [{ kind: 'physical', limitBytes: 2, usedBytes: 1 } as const];
  const guard = new RamGuard({ ...host, read, shrink }, backgroundClock, undefined);
  for (const mebibytes of [8, 0, 100, 40, 1, 2]) {
    indexes.dataBytes = mebibytes * 2 ** 20;
    guard.grown(indexes as RecallIndexes);
    await guard.purged();
  }
  expect(shrunkAt).toEqual([1]);
});
