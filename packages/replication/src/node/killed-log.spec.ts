/** A real disk cannot be made to lose its cache, so these use the simulated one. */
import { Random } from '@engram/kernel';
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

  expect(Array.from(files.contents(), ([path]) => path)).toEqual([expect.stringMatching(/2\.wal$/)]);
  await second.close();
});
