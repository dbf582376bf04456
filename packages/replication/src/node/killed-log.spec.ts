/** A real disk cannot be made to lose its cache, so these use the simulated one. */
import { ManualClock, Random } from '@engram/kernel';
import { expect, test, vi } from 'vitest';
import { entryOf } from '../../test/log-fixtures.js';
import { SimulatedFileSystem } from '../testing/simulated-file-system.js';
import { openWriteAheadLog } from './write-ahead-log.js';

const open = (fileSystem) =>
  openWriteAheadLog({ directory: '/data/wal', fileSystem, layOutBytes: 0, sealAfterMs: 3_600_000 });

/** The work gets no further than its first sync of a directory. */
const killedIn = (files, work) =>
  new Promise((killed) => {
    vi.spyOn(files, 'syncDirectory').mockImplementationOnce(() => new Promise(() => killed(undefined)));
    void work();
  });

test('entries in a segment that a killed process has begun survive a power cut', async () => {
  const files = new SimulatedFileSystem();
  const first = await open(files);
  await first.append([entryOf(1)]);
  await killedIn(files, () => first.roll());

  const second = await open(files);
  await second.append([entryOf(2)]);

  for (let seed = 0; seed < 8; seed++) {
    const third = await open(files.afterPowerCut(Random.fromSeed(seed)));
    expect(third.status().nextLsn).toBe(3);
    await third.close();
  }
  await second.close();
});

test('no power cut brings back a segment that a killed process has deleted', async () => {
  const files = new SimulatedFileSystem();
  const first = await open(files);
  await first.append([entryOf(1)]);
  await first.roll();
  await killedIn(files, () => first.discard(1));

  const second = await open(files);

  expect(Array.from(files.contents(), ([path]) => path).filter((path) => path.endsWith('.wal'))).toEqual([
    expect.stringMatching(/2\.wal$/),
  ]);
  await second.close();
});

test.each([
  ['deleted', () => undefined],
  ['cut', (bytes, end) => bytes.slice(0, end)],
  ['zeroed', (bytes, end) => bytes.fill(0, end)],
])('a killed log is refused if its end is %s, whether it was busy or idle', async (_, damaged) => {
  const path = '/data/wal/00000000000000000001.wal';
  for (const isIdle of [false, true]) {
    const [files, clock] = [new SimulatedFileSystem(), new ManualClock()];
    const log = await openWriteAheadLog({ directory: '/data/wal', fileSystem: files, layOutBytes: 0, clock });
    let end = 0;
    for (const [at, pauseMs] of (isIdle ? [0, 0, 200] : [100, 100, 0]).entries()) {
      end = log.status().bytes;
      await log.append([entryOf(at + 1)], { now: true });
      clock.advance(pauseMs);
      await new Promise(setImmediate);
    }
    files.overwrite(path, damaged(await files.readWhole(path), end));
    await expect(open(files)).rejects.toMatchObject({ code: 'log_damaged', details: { lastLsn: 3 } });
  }
});
