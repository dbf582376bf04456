import { randomFillSync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { Random } from '@engram/kernel';
import { systemClock } from '@engram/kernel/node';
import { expect, onTestFinished, test, vi } from 'vitest';
import { afterCrash, apply, newDirectory, put, range, seenIn, space, stored } from '../../../test/segment-fixtures.js';
import { metadataKeys } from '../../core/reserved-names.js';
import { newKernels } from '../../core/vectors/code-memory.js';
import { openMemoryStore } from '../memory-store.js';
import { workerThreads } from '../worker-threads.js';
import { writeFile } from './file-write.js';
import { SegmentEncoder } from './segment-codec.js';
import { segmentFilesIn } from './segment-files.js';
import { signal } from './writer-port.js';
import { suitsThread, WriterThread } from './writer-thread.js';

const mebibyte = 2 ** 20;
const sharedBytes = (length) => new Uint8Array(new SharedArrayBuffer(length));

/** Programs in place of the real thread, which fails in no such way on demand. */
const hangs = 'setInterval(() => {}, 1_000)';
const afterClaim = (program) => `require('node:worker_threads').workerData[${signal.claim}] = 1; ${program}`;

/** More arrays than one message takes, and more expiry times than one page. */
function largeSegment(times = 9_000) {
  const codes = new Uint8Array(newKernels(65_536).memory, 0, 5_000);
  const arrays = [...range(0, 300).map(() => sharedBytes(mebibyte / 8)), codes, new Uint8Array(40)];
  for (const array of arrays) randomFillSync(array, 0, Math.ceil(0.9 * array.length));
  const expiryTimes = range(0, times).map((at) => [`m${at}`, at]);
  return { image: { numbers: [1, 2], arrays }, unsettled: ['m1'], embedded: 'm2', expiryTimes };
}

function writing({ segment = largeSegment(), hasRoom = true, program = undefined, directory = newDirectory() } = {}) {
  const encoder = new SegmentEncoder(segment);
  const wanted = Buffer.concat(Array.from(encoder.chunks(Boolean), (chunk) => Buffer.from(chunk)));
  const free = Promise.withResolvers();
  const files = segmentFilesIn(directory);
  const job = { file: 1, segment, isPassing: true };
  const writeHere = vi.fn(() => writeFile(files, job, host));
  const host = { clock: systemClock, canCopy: () => hasRoom, onFree: free.resolve, place: files.place(), writeHere };
  let signals;
  const startProgram = (port) =>
    new Worker(program, { eval: true, execArgv: [], workerData: (signals = port.signals) });
  const write =
    program === undefined ? workerThreads(1).startWriter(job, host) : new WriterThread(job, host, startProgram);
  return {
    write,
    writeHere,
    free: free.promise,
    claimed: () => expect.poll(() => signals[signal.claim], { timeout: 30_000 }).toBe(1),
    change: () => segment.image.arrays.forEach((array) => array.fill(0xff)),
    async expectWhole() {
      expect(await write.written).toEqual({ fileBytes: encoder.bytes, checksum: encoder.checksum });
      expect(readFileSync(join(directory, '1.segment')).equals(wanted)).toBe(true);
    },
  };
}

async function untilBegun(write) {
  for (const before = write.restBytes; write.restBytes === before;) await setImmediate();
}

test.each([0, 4_096, 9_000])('a thread writes the file of the main thread, with %i expiry times', async (times) => {
  const { free, change, expectWhole, writeHere } = writing({ segment: largeSegment(times) });
  await free;
  change();
  await expectWhole();
  expect(writeHere).not.toHaveBeenCalled();
});

test('the table may change as soon as a caller that cannot wait has had it copied', async () => {
  const { write, change, expectWhole } = writing();
  await untilBegun(write);
  write.copyNow();
  expect(write.restBytes).toBe(0);
  change();
  await expectWhole();
});

test('a pause of the whole process is not taken for a thread that hangs', async () => {
  const { write, change, expectWhole } = writing();
  await untilBegun(write);
  // A mock of what a wait returns after a pause, in which the thread has not run either.
  const wait = vi.spyOn(Atomics, 'wait').mockReturnValueOnce('timed-out');
  onTestFinished(() => wait.mockRestore());
  write.copyNow();
  change();
  await expectWhole();
});

test('a copy in the background frees the table', async () => {
  const { write, free, change, expectWhole } = writing();
  await untilBegun(write);
  write.copySoon();
  await free;
  change();
  await expectWhole();
});

test.each(['copyNow', 'copySoon'])('without RAM, %s gives up the file and frees the table', async (copy) => {
  const { write, free, claimed } = writing({ hasRoom: false, program: afterClaim(hangs) });
  await claimed();
  write[copy]();
  await expect(write.written).rejects.toThrow('there is no RAM for a copy');
  await free;
});

test.each(['copyNow', 'copySoon'])('%s gives up the file of a thread that hangs', async (copy) => {
  const { write, free, claimed } = writing({ program: afterClaim(hangs) });
  await claimed();
  write[copy]();
  await expect(write.written).rejects.toThrow('its thread did not answer');
  await free;
});

test.each([
  ['process.exit(3)', 'its thread exited with 3'],
  ['throw new Error("broken")', 'broken'],
])('a thread that ends by %s frees the table', async (program, reason) => {
  const { write, free } = writing({ program: afterClaim(program) });
  await expect(write.written).rejects.toThrow(reason);
  await free;
});

test('a caller that cannot wait does not wait for the start of the thread', async () => {
  const { write, change, expectWhole, writeHere } = writing();
  write.copyNow();
  change();
  await expectWhole();
  expect(writeHere).toHaveBeenCalledOnce();
});

test.each([
  ['hangs', hangs],
  ['fails', 'throw new Error("no entry")'],
])('the main thread writes the file of a thread that %s at its start', async (_, program) => {
  const { write, free, change, expectWhole } = writing({ program });
  write.copySoon();
  await free;
  change();
  await expectWhole();
});

test('an error of the disk is reported, and frees the table', async () => {
  const directory = join(newDirectory(), 'file');
  writeFileSync(directory, '');
  const { write, free } = writing({ directory });
  await expect(write.written).rejects.toThrow(/EEXIST|ENOTDIR/);
  await free;
});

test('a file that is cancelled halfway does not count', async () => {
  const { write, free } = writing();
  await untilBegun(write);
  write.cancel();
  expect(await write.written).toBeUndefined();
  await free;
});

test.each([
  ['a large shared table', [sharedBytes(32 * mebibyte), new Uint8Array(8)], true],
  ['a small one', [sharedBytes(31 * mebibyte)], false],
  ['one that a message would copy', [sharedBytes(32 * mebibyte), new Uint8Array(2 * mebibyte).subarray(0, 8)], false],
])('whether a thread writes %s', (_, arrays, suits) => {
  expect(suitsThread({ numbers: [], arrays })).toBe(suits);
});

test('a store that is written and listed meanwhile starts from the segment of a thread', async () => {
  const threads = workerThreads(1);
  const startWriter = vi.spyOn(threads, 'startWriter');
  const problems = [];
  const open = async (directory, recallThreads) => {
    const onSegmentProblem = (_, reason) => problems.push(reason);
    const store = await openMemoryStore({ directory, recallThreads, onSegmentProblem });
    onTestFinished(() => store.close());
    return store;
  };
  const directory = newDirectory();
  const store = await open(directory, threads);
  const random = Random.fromSeed('segments');
  const words = () => range(0, 30).map(() => `w${Math.floor(30_000 * random.float())}`);
  const more = (at) => ({
    tags: [`t${at % 5}`],
    embedding: Float32Array.from({ length: 32 }, () => random.float() - 0.5),
    ...(at % 9 === 0 && { metadata: { [metadataKeys.expiresAt]: '2100-01-01T00:00:00Z' } }),
  });
  const onThread = () => startWriter.mock.results.find(({ value }) => value !== undefined)?.value;
  let count = 0;
  const write = async (puts) => {
    apply(store, [
      ...range(count, count + puts).map((at) => put(at, 1, `lighthouse ${words().join(' ')}`, more(at))),
      stored((count += puts)),
    ]);
    await Promise.all([store.flush(), store.indexes.caughtUp(space)]);
  };
  while (onThread() === undefined && count < 100_000) await write(500);
  expect(onThread()).toBeDefined();
  await untilBegun(onThread());
  await write(20);
  expect(store.list(space, { tag: 't1', limit: 5 }).memories).toHaveLength(5);
  const { checksum } = await onThread().written;
  expect(checksum).toBeTypeOf('number');
  await write(20);

  const restarted = await open(await afterCrash(store, directory), undefined);

  expect(problems).toEqual([]);
  expect(seenIn(restarted)).toEqual(seenIn(store));
}, 180_000);
