import { systemClock } from '@engram/kernel/node';
import { expect, onTestFinished, test } from 'vitest';
import { entryOf } from '../../test/log-fixtures.js';
import { temporaryDirectory } from '../../test/temporary-directory.js';
import { openWriteAheadLog } from './write-ahead-log.js';

test('a log with a clock without soon appends', async () => {
  const clock = { now: systemClock.now, schedule: systemClock.schedule };
  const log = await openWriteAheadLog({ directory: await temporaryDirectory(), clock });
  onTestFinished(() => log.close());
  await log.append([entryOf(1)]);
  const positions: number[] = [];
  for await (const { lsn } of log.read(log.status().firstLsn)) positions.push(lsn);
  expect(positions).toEqual([1]);
});
