import { execFile } from 'node:child_process';
import { setImmediate } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { expect, onTestFinished, test, vi } from 'vitest';
import { longText } from '../../../test/long-texts.js';
import { recalled } from '../../../test/pooled-recalls-fixtures.js';
import { apply, forgotten, put, range, space, stored } from '../../../test/segment-fixtures.js';
import { simulatedStore } from '../../../test/simulated-store.js';
import { watched } from '../../../test/watched-threads.js';
import { workerThreads } from '../worker-threads.js';

const options = { limit: 20, explain: true };
const fieldsOf = (number) => ({ tags: [`t${number % 5}`], metadata: { rank: number % 101, user: `u${number % 9}` } });
const notes = (from, to) =>
  range(from, to).map((number) => stored(number, `ferry ${number} to island${number % 7}?`, fieldsOf(number)));

/** A store whose index thread is ready, and one without threads. */
async function besideModel() {
  const unref = vi.spyOn(Worker.prototype, 'unref');
  onTestFinished(() => unref.mockRestore());
  const { seen, indexer, recallThreads } = watched({ ...workerThreads(1), memoriesMin: 50, sharesWork: false });
  const [store, model] = [await simulatedStore({ recallThreads }), await simulatedStore()];
  const write = (operations) => [store, model].forEach((one) => apply(one, operations));
  write(notes(0, 200));
  await expect.poll(() => indexer.ready, { timeout: 60_000 }).toBe(1);
  store.recall([space], { text: 'ferry' });
  const expectSameRecall = async (cue) => {
    const expected = model.recall([space], cue, options);
    expect(expected.hits).not.toEqual([]);
    expect(await recalled(store, cue, options, () => true, space)).toEqual(expected);
  };
  const worker = unref.mock.contexts.find(({ threadName }) => threadName === 'index');
  return { store, model, seen, indexer, worker, write, expectSameRecall };
}

test('a real index thread gives the results of the main thread, while recalls and lists come between its jobs', async () => {
  const { store, model, seen, indexer, write, expectSameRecall } = await besideModel();
  for (let round = 1; round <= 18; round++) {
    write([
      ...notes(200 * round, 200 * round + 200),
      ...range(0, 300).map((key) =>
        put(key, round, `lighthouse ${key} lamp${round}x${key % 11}`, fieldsOf(key + round)),
      ),
      ...range(0, 60).map((at) => forgotten(200 * round - 3 * at - 1)),
      ...(round % 6 === 0 ? [put(999, round, `lighthouse ${longText('camel case', 200_000, round)}`)] : []),
    ]);
    for (const filter of [
      { tag: 't1' },
      { match: { rank: { gte: 97 } } },
      { metadata: { user: 'u2' }, order: 'newest' },
    ]) {
      expect(store.list(space, { ...filter, limit: 50 })).toEqual(model.list(space, { ...filter, limit: 50 }));
      if (round % 2 === 0) await setImmediate();
    }
    const cue = { text: `ferry islnd3 lighthouse lamp${round}x4 ${200 * round + 199}` };
    if (round % 3 === 1) expect(store.recall([space], cue, options)).toEqual(model.recall([space], cue, options));
    await expectSameRecall(cue);
    await expectSameRecall({ text: 'ferry lighthouse', match: { rank: { lt: 5 } } });
  }
  expect([seen.failures, indexer.started]).toEqual([[], 1]);
  expect(indexer.jobs.length).toBeGreaterThan(18);
});

test.each([
  ['in a job', 3_000],
  ['between jobs', 0],
])('an index thread that is terminated %s loses no write', async (_, count) => {
  const { store, seen, indexer, worker, write, expectSameRecall } = await besideModel();
  write([...notes(200, 200 + count), ...range(0, count / 100).map(forgotten)]);
  expect(indexer.jobs.length > 0).toBe(count > 0);

  void worker.terminate();
  write(notes(5_000, 5_000 + count / 10));

  await expectSameRecall({ text: 'ferry island3 3199 5299' });
  await expect.poll(() => seen.failures).toEqual(['the index thread exited with 1']);
  write(notes(6_000, 6_100));
  await expectSameRecall({ text: 'ferry 6099' });
  expect(store.indexes.missing).toBe(0);
});

test('a recall that waits for threads keeps a process alive, and idle threads do not', async () => {
  const child = fileURLToPath(new URL('../../../test/indexing-child.ts', import.meta.url));
  const { stdout } = await promisify(execFile)(process.execPath, [...process.execArgv, child], { timeout: 50_000 });
  expect(JSON.parse(stdout)).toEqual(['m5199', true, 1, 1, 1]);
});
