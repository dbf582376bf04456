import { setImmediate as nextTurn } from 'node:timers/promises';
import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { createSearch } from '../index.js';

const searchOf = (shards, more = {}) =>
  createSearch({
    shards: Object.fromEntries(Object.entries(shards).map(([name, replicas]) => [name, { replicas }])),
    order: (a, b) => a - b,
    key: String,
    mergeSummaries: (a, b) => a + b,
    ...more,
  });
const responds =
  (summary, hits = []) =>
  async () => ({ hits, summary });
const hangs = () => new Promise(() => {});

async function* streamOf(hits, end = () => {}) {
  yield* hits;
  await end();
}

test('the summaries of all shards are merged, also one that is 0', async () => {
  const search = searchOf({ a: [responds(0)], b: [responds(20, [2])], c: [responds(300, [1])] });
  expect(await search('', { limit: 1 })).toMatchObject({ hits: [1], summary: 320, partial: false });
});

test('a shard counts once when both its replicas respond to a hedged request', async () => {
  const clock = new ManualClock();
  const waiting = [];
  const slow = () => new Promise((resolve) => waiting.push(resolve));
  const searching = searchOf({ a: [slow, slow], b: [slow] }, { clock })('', { limit: 1 });
  clock.advance(100);
  await nextTurn();
  expect(waiting).toHaveLength(3);
  for (const resolve of [waiting[2], waiting[0], waiting[1]]) resolve({ hits: [], summary: 1 });
  expect((await searching).summary).toBe(2);
});

test('the summary of a replica that fails in mid-stream does not count', async () => {
  const breaks = responds(
    100,
    streamOf([1], () => Promise.reject(new Error('reset'))),
  );
  expect((await searchOf({ a: [breaks, responds(1, [1])] })('', { limit: 9 })).summary).toBe(1);
});

test('a stream that is cut keeps its summary', async () => {
  const search = searchOf({ a: [responds(50, streamOf([1, 2, 3], hangs))] });
  expect(await search('', { limit: 2 })).toMatchObject({ hits: [1, 2], summary: 50 });
});

test('intermediate results do not merge a summary again', async () => {
  let merges = 0;
  function mergeSummaries(a, b) {
    merges += 1;
    return a + b;
  }
  const later = () => nextTurn({ hits: [], summary: 4 });
  const search = searchOf({ a: [responds(1)], b: [responds(2)], c: [later] }, { mergeSummaries });
  const summaries = [];
  for await (const { summary } of search.stream('', { limit: 1 })) summaries.push(summary);
  expect(summaries.slice(-2)).toEqual([3, 7]);
  expect(merges).toBe(2);
});

test('a replica without a summary makes its shard missing, because the total would be too low', async () => {
  const { missing } = await searchOf({ a: [responds(1)], b: [async () => [1]] })('', { limit: 1 });
  expect(missing[0].cause.message).toContain('a replica answers with { hits, summary }');
});

test('a summary without mergeSummaries names that option', async () => {
  const searching = searchOf({ a: [responds(1)] }, { mergeSummaries: undefined })('', { limit: 1 });
  expect((await searching.catch(({ cause }) => cause)).message).toContain('needs the option mergeSummaries');
});

test('a mergeSummaries that returns nothing is an error', async () => {
  const search = searchOf({ a: [responds(1)], b: [responds(2)] }, { mergeSummaries() {} });
  await expect(search('', { limit: 1 })).rejects.toThrow('mergeSummaries must return');
});

test('an async mergeSummaries is an error, because its promise would be merged', async () => {
  const search = searchOf({ a: [responds(1)], b: [responds(2)] }, { mergeSummaries: async (a, b) => a + b });
  await expect(search('', { limit: 1 })).rejects.toThrow('cannot be async');
});

test.each([
  ['resolves', async () => 2],
  ['rejects', () => Promise.reject(new Error('reset'))],
])('a summary that is a promise, which %s, makes its shard missing', async (_name, count) => {
  const forgetsToAwait = async () => ({ hits: [], summary: count() });
  const { missing } = await searchOf({ a: [responds(1)], b: [forgetsToAwait] })('', { limit: 1 });
  expect(missing[0].cause.message).toContain('must await its summary');
});
