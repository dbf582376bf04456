import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { readStream } from './read-stream.js';

const numbers = Array.from({ length: 100 }, (_, at) => at);
const { signal } = new AbortController();

async function* streamOf(end: () => unknown) {
  yield* numbers;
  await end();
}

test('no hit is held back while the stream waits', async () => {
  const passed = [];
  const waits = streamOf(() => new Promise(() => {}));
  void readStream(waits, { limit: 1_000, signal }, (hits) => passed.push(...hits));
  await nextTurn();
  expect(passed).toEqual(numbers);
});

test('the hits before an error are passed on first', async () => {
  const passed = [];
  const breaks = streamOf(() => Promise.reject(new Error('reset')));
  await expect(readStream(breaks, { limit: 1_000, signal }, (hits) => passed.push(...hits))).rejects.toThrow('reset');
  expect(passed).toEqual(numbers);
});

test.each([
  { limit: 50, most: 50 },
  { limit: 1_000, most: 63 },
])('a stream that is cut at hit 50 yields at most $most with a limit of $limit', async ({ limit, most }) => {
  const cut = new AbortController();
  let yielded = 0;
  async function* endless() {
    for (;;) yield ++yielded;
  }
  await readStream(endless(), { limit, signal: cut.signal }, (hits) => hits.includes(50) && cut.abort());
  expect(yielded).toBeLessThanOrEqual(most);
});
