import { setImmediate } from 'node:timers/promises';
import { EngramError, ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { LogScrub } from './log-scrub.js';

// The log is a stand-in with ten entries in each file. The slow tier damages real files.
test('a scrub reports each damaged file once, and warns until retention has removed the last', async () => {
  const [clock, status] = [new ManualClock(), { firstLsn: 11 }];
  const errors: string[] = [];
  const log = {
    recovery: { unverifiedLsn: 40 },
    status: () => status,
    read(from: number) {
      if (from > 30) return [];
      const details = { file: `${from}.wal`, offset: 7, reason: 'wrong checksum', lastLsn: from + 9 };
      throw new EngramError('log_damaged', 'damaged', { details });
    },
  };
  const scrub = new LogScrub(log as never, clock, { info() {}, warn() {}, error: (_, text) => void errors.push(text) });
  for (let step = 0; step < 4; step++) {
    clock.advance(1_000);
    await setImmediate();
  }
  expect(clock.pending).toBe(0);
  expect(errors).toEqual([11, 21].map((lsn) => expect.stringContaining(`at byte 7 of ${lsn}.wal`)));
  status.firstLsn = 30;
  expect(scrub.warning).toBe(errors[1]);
  status.firstLsn = 31;
  expect(scrub.warning).toBeUndefined();
});

test('a scrub pauses after 128 KiB, leaves a file that was deleted, and ends behind the unverified entries', async () => {
  const [clock, status, seen] = [new ManualClock(), { firstLsn: 1 }, [] as number[]];
  function* read(from: number) {
    for (let lsn = from; lsn < 20; lsn++) {
      seen.push(lsn);
      yield { lsn, entry: { payload: { length: 2 ** 16 - 100 } } };
    }
  }
  new LogScrub({ recovery: { unverifiedLsn: 12 }, status: () => status, read } as never, clock, undefined);
  const steps = [];
  for (status.firstLsn of [1, 2, 11, 11, 11]) {
    clock.advance(25);
    await setImmediate();
    steps.push(seen.splice(0));
  }
  expect([steps, clock.pending]).toEqual([[[1, 2], [3, 4], [], [11, 12], [13]], 0]);
});

test('a scrub closes its file without waiting for the end of its pause, and goes on with the next entry', async () => {
  const [clock, seen] = [new ManualClock(), [] as unknown[]];
  function* read(from: number) {
    try {
      for (let lsn = from; seen.push(lsn); lsn++) yield { lsn, entry: { payload: { length: 2 ** 16 } } };
    } finally {
      seen.push('closed');
    }
  }
  const log = { recovery: { unverifiedLsn: 9 }, status: () => ({ firstLsn: 1 }), read };
  const scrub = new LogScrub(log as never, clock, undefined);
  for (const [end, entries] of [
    ['closeFile', [1, 2]],
    ['stop', [3, 4]],
  ] as const) {
    await setImmediate();
    clock.advance(25);
    await setImmediate();
    await scrub[end]();
    expect(seen.splice(0)).toEqual([...entries, 'closed']);
  }
  expect(clock.pending).toBe(0);
});
