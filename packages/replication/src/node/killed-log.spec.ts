/** A real disk cannot be made to lose its cache, so these use the simulated one. */
import { ManualClock, Random } from '@engram/kernel';
import { expect, test, vi } from 'vitest';
import { entryOf } from '../../test/log-fixtures.js';
import { SimulatedFileSystem } from '../testing/simulated-file-system.js';
import { salvageLog } from './salvage.js';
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

const segment = '/data/wal/00000000000000000001.wal';
const flipped = (bytes, at) => bytes.with(at, bytes[at] ^ 4);

/** The power fails right after the last of some entries is acknowledged, and that entry is then changed. */
async function withLastEntry(entries, change) {
  const options = { directory: '/data/wal', layOutBytes: 2_048, clock: new ManualClock() };
  const files = new SimulatedFileSystem();
  const log = await openWriteAheadLog({ ...options, fileSystem: files });
  let at = 0;
  for (let seq = 1; seq <= entries; seq++) {
    at = log.status().bytes;
    await log.append([{ ...entryOf(seq), payload: new Uint8Array(800).fill(seq) }], { now: true });
  }
  const fileSystem = files.afterPowerCut(Random.fromSeed(entries));
  fileSystem.overwrite(segment, change(await fileSystem.readWhole(segment), at, log.status().bytes));
  return { ...options, fileSystem };
}

test.each([
  ['cut off whole', (bytes, at) => bytes.slice(0, at)],
  ['cut in its header', (bytes, at) => bytes.slice(0, at + 20)],
  ['cut at a sector', (bytes, _, end) => bytes.slice(0, end - (end % 512))],
  ['changed in its header', (bytes, at) => flipped(bytes, at + 4)],
  ['changed in its payload', (bytes, at) => flipped(bytes, at + 700)],
])('the last entry before a power cut is no torn tail if it is %s, and a salvage reports it', async (_, change) => {
  // The first and the fourth make the file grow.
  for (const entries of [1, 2, 3, 4, 5]) {
    const options = await withLastEntry(entries, change);
    await expect(openWriteAheadLog(options)).rejects.toMatchObject({
      code: 'log_damaged',
      details: { firstLsn: entries },
    });
    const { losses } = await salvageLog(options.directory, { fileSystem: options.fileSystem });
    expect(losses).toMatchObject([{ firstLsn: entries }]);
    expect((await openWriteAheadLog(options)).recovery.entries).toBe(entries - 1);
  }
});

test.each([
  ['its first sector is unwritten', 2, (bytes, at) => bytes.fill(0, at, at - (at % 512) + 512)],
  ['its last sector is unwritten', 2, (bytes, _, end) => bytes.fill(0, end - (end % 512))],
  ['only zeros after it are cut off', 3, (bytes, _, end) => bytes.slice(0, end + 8)],
  ['the bytes after it are too few for an entry', 3, (bytes, _, end) => bytes.fill(7, end, end + 56)],
])('a log opens, and opens again, if the third entry is its last and %s', async (_, entries, change) => {
  const options = await withLastEntry(3, change);
  expect((await openWriteAheadLog(options)).recovery.entries).toBe(entries);
  expect((await openWriteAheadLog(options)).recovery.entries).toBe(entries);
});

test.each([false, true])(
  'what a full disk makes the log cut off is no damage (copy on write: %s)',
  async (copiesOnWrite) => {
    const fileSystem = new SimulatedFileSystem();
    const options = { directory: '/data/wal', layOutBytes: 512, clock: new ManualClock(), fileSystem };
    const log = await openWriteAheadLog(options);
    await log.append([entryOf(1)], { now: true });
    Object.assign(fileSystem, { isFull: true, copiesOnWrite });
    await expect(log.append([{ ...entryOf(2), payload: new Uint8Array(800) }], { now: true })).rejects.toThrow('full');
    fileSystem.isFull = false;
    expect((await openWriteAheadLog(options)).recovery.entries).toBe(1);
  },
);
