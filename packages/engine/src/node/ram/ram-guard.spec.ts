import { ManualClock } from '@engram/kernel';
import type { RecallIndexes } from '@engram/memory';
import { expect, test } from 'vitest';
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
