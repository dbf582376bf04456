import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { entryOf } from '../../test/log-fixtures.js';
import { temporaryDirectory } from '../../test/temporary-directory.js';
import { segmentFileName } from '../core/lsn.js';
import { lsn, openWriteAheadLog, salvageLog } from '../index.js';

async function logWithTwoEntries() {
  const directory = await temporaryDirectory();
  const log = await openWriteAheadLog({ directory });
  onTestFinished(() => log.close());
  await log.append([entryOf(1), entryOf(2)]);
  return { directory, log };
}

function abortedAtOnce(call) {
  const stop = new AbortController();
  const result = call({ signal: stop.signal });
  stop.abort(new Error('stopped'));
  return result;
}

const calls = {
  append: (log, options) => log.append([entryOf(3)], options),
  read: (log, options) => Array.fromAsync(log.read(lsn(1), options)),
  checkpoint: (log, options) => log.checkpoint(lsn(2), options),
  discard: (log, options) => log.discard(lsn(2), options),
  roll: (log, options) => log.roll(options),
};

test.each(Object.keys(calls))('an abort ends the wait of %s, and an earlier one prevents the call', async (method) => {
  const { log } = await logWithTwoEntries();
  await expect(calls[method](log, { signal: AbortSignal.abort(new Error('early')) })).rejects.toThrow('early');
  expect(await log.append([entryOf(3)])).toMatchObject({ first: 3 });
  expect(log.status().segments).toBe(1);
  await expect(abortedAtOnce((options) => calls[method](log, options))).rejects.toThrow('stopped');
  await calls[method](log, { signal: new AbortController().signal });
});

test('an abort during the opening frees the directory', async () => {
  const directory = await temporaryDirectory();
  await expect(abortedAtOnce((options) => openWriteAheadLog({ directory, ...options }))).rejects.toThrow('stopped');
  await (await openWriteAheadLog({ directory })).close();
});

test('a salvage that is aborted changes nothing, and can be repeated', async () => {
  const { directory, log } = await logWithTwoEntries();
  await log.close();
  const path = join(directory, segmentFileName(lsn(1)));
  const damaged = (await readFile(path)).fill(0xff, 70, 80);
  await writeFile(path, damaged);
  await expect(abortedAtOnce((options) => salvageLog(directory, options))).rejects.toThrow('stopped');
  expect(await readFile(path)).toEqual(damaged);
  expect(await salvageLog(directory)).toMatchObject({ needed: true, resumed: false });
});
