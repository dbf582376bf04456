import { ManualClock, Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { entryOf } from '../../test/log-fixtures.js';
import { SimulatedFileSystem } from '../testing/simulated-file-system.js';
import { systemError } from '../testing/system-error.js';
import { openWriteAheadLog } from './write-ahead-log.js';

const small = { directory: '/log', segmentBytesMax: 4_096, groupBytesMax: 4_000, entryBytesMax: 3_000 };
const sized = (bytes: number) => ({ ...entryOf(1), payload: new Uint8Array(bytes).fill(1) });
const turn = () => new Promise((resolve) => setImmediate(resolve));

async function logWithOneEntry() {
  const [files, clock] = [new SimulatedFileSystem(), new ManualClock()];
  const log = await openWriteAheadLog({ ...small, fileSystem: files, clock });
  const append = (bytes: number) => log.append([sized(bytes)], { now: true });
  const wait = async (ms: number) => {
    clock.advance(ms);
    await turn();
  };
  await append(3_000);
  await turn();
  return { files, log, append, wait };
}

async function sizesAfterPowerCut(files: SimulatedFileSystem, seed: number): Promise<number[]> {
  const fileSystem = files.afterPowerCut(Random.fromSeed(seed));
  const log = await openWriteAheadLog({ ...small, fileSystem, clock: new ManualClock() });
  return Array.fromAsync(log.read(log.status().firstLsn), ({ entry }) => entry.payload.length);
}

test.for([
  ['create', 'EMFILE'],
  ['syncDirectory', 'EMFILE'],
  ['openForWriting', 'ENFILE'],
])('a new segment whose %s fails with %s refuses appends until it is open', async ([call, code]) => {
  const { files, log, append, wait } = await logWithOneEntry();
  files[call] = () => Promise.reject(systemError(code));

  await expect(append(2_000)).rejects.toMatchObject({ code: 'overloaded', retryable: true });
  await wait(1_000);
  // This entry would fit into the old segment, and overlap the new one.
  await expect(append(10)).rejects.toMatchObject({ code: 'overloaded' });
  expect(log.status()).toMatchObject({ state: 'full', reason: expect.stringContaining(code) });
  for (const seed of [1, 2, 3]) expect(await sizesAfterPowerCut(files, seed)).toEqual([3_000]);

  delete files[call];
  await wait(1_000);
  expect(await append(20)).toEqual({ first: 2, last: 2 });
  for (const seed of [1, 2, 3]) expect(await sizesAfterPowerCut(files, seed)).toEqual([3_000, 20]);
});

test('a new segment that fails for another reason stops the log', async () => {
  const { files, log, append, wait } = await logWithOneEntry();
  files.create = () => Promise.reject(systemError('EIO'));

  await expect(append(2_000)).rejects.toMatchObject({ code: 'log_failed' });
  await wait(1_000);

  expect(log.status().state).toBe('failed');
});

test('a log that closes with a half-open segment opens again', async () => {
  const { files, log, append } = await logWithOneEntry();
  files.openForWriting = () => Promise.reject(systemError('EMFILE'));
  await expect(append(2_000)).rejects.toMatchObject({ code: 'overloaded' });

  await log.close();

  expect(await sizesAfterPowerCut(files, 1)).toEqual([3_000]);
});

test('a disk that fills up while no file can be opened refuses the append, and recovers', async () => {
  const { files, log, append, wait } = await logWithOneEntry();
  Object.assign(files, { isFull: true, copiesOnWrite: true, isOutOfDescriptors: true });

  const refused = append(10).catch((error) => error);
  await turn();
  expect(log.status().state).toBe('full');
  Object.assign(files, { isFull: false, isOutOfDescriptors: false });
  await wait(1_000);
  await wait(0);

  expect(await refused).toMatchObject({ code: 'disk_full' });
  expect(await append(20)).toEqual({ first: 2, last: 2 });
});

test('opening and reading are refused retryably', async () => {
  const { files, log } = await logWithOneEntry();
  files.isOutOfDescriptors = true;
  const refusal = { code: 'overloaded', hint: expect.stringContaining('ulimit') };

  await expect(Array.fromAsync(log.read(log.status().firstLsn))).rejects.toMatchObject(refusal);
  await expect(openWriteAheadLog({ ...small, directory: '/other', fileSystem: files })).rejects.toMatchObject(refusal);
});
