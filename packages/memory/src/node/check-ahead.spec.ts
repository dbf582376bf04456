import { mkdtempSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fakeLog } from '../../test/fake-log.js';
import { checkAhead, checkedAhead, stateOf } from './check-ahead.js';
import { KeySums } from './keys/key-sums.js';
import { openMemoryStore } from './memory-store.js';
import { checkedDigests } from './segments/stored-digests.js';

const entry = new URL('../check-worker.ts', import.meta.url);

async function filled(): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'engram-ahead-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const store = await openMemoryStore({ directory });
  store.apply(fakeLog('ahead', 20, 100));
  await store.close();
  return directory;
}

/** Stands for a thread that has passed the file before anything else happens to it. */
const passing = (state: string): URL =>
  new URL(
    `data:text/javascript,import { parentPort } from 'node:worker_threads'; parentPort.postMessage({ state: '${state}', digests: new Map() });`,
  );

test('the thread finds the digests that the store would find, and they are handed out once @slow', async () => {
  const directory = await filled();

  checkAhead(directory, entry, 0);

  const keys = new KeySums();
  const digests = checkedDigests(directory, keys);
  expect(digests.size).toBeGreaterThan(0);
  expect([await checkedAhead(directory), await checkedAhead(directory)]).toEqual([
    { state: stateOf(directory), digests, keys: keys.words },
    undefined,
  ]);
});

test('the store refuses a file that the thread has found damaged @slow', async () => {
  const directory = await filled();
  truncateSync(join(directory, 'data.mdb'), 16_384);

  checkAhead(directory, entry, 0);

  await expect(openMemoryStore({ directory })).rejects.toMatchObject({ code: 'store_damaged' });
});

test('a check counts only for the same file, unchanged', async () => {
  const [directory, other] = [await filled(), await filled()];
  const entryOfPassed = passing(stateOf(directory));
  const counts = async (opened: string): Promise<boolean> => {
    checkAhead(directory, entryOfPassed, 0);
    return (await checkedAhead(opened)) !== undefined;
  };
  expect([await counts(directory), await counts(other)]).toEqual([true, false]);

  const store = await openMemoryStore({ directory });
  store.apply(fakeLog('ahead', 30, 100));
  await store.close();

  expect(await counts(directory)).toBe(false);
});
