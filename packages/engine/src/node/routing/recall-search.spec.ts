import { setImmediate as nextTurn } from 'node:timers/promises';
import { EngramError, ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { nothingRecalled } from './partial-recall.js';
import { RecallSearch, type RecallTask } from './recall-search.js';

type Ask = (node: string, partitions: readonly number[], request: RecallTask['request']) => object;

/** Each partition has one space of its name, with a memory of the same id. Later ones match better. */
const found = (partitions: readonly number[]) => ({
  ...nothingRecalled,
  memories: partitions
    .toReversed()
    .map((at) => ({ memory: { space: `${at}`, id: 'tea' }, score: at + 1, confidence: 1 })),
});

/** @param ask Returns how the answer of a node differs from a complete one. */
async function recall(ask: Ask, more: Partial<RecallTask> = {}, clock = new ManualClock()) {
  const table = [['one', 'two'], ['one', 'three'], ['four']].map(([primary, ...followers]) => ({ primary, followers }));
  const recalling = new RecallSearch(clock).recall({
    request: { spaces: '*', cue: { text: 'tea', embedding: Float32Array.of(1) }, limit: 9 },
    map: { table },
    partitions: [0, 1, 2],
    named: new Map(),
    deadlineMs: 1_000,
    partitionOf: Number,
    order: (replicas) => replicas,
    ask: async (node, partitions, request) => ({ ...found(partitions), ...(await ask(node, partitions, request)) }),
    ...more,
  } as RecallTask);
  while (!(await Promise.race([recalling, nextTurn()]))) clock.advance(10);
  const answer = await recalling;
  return { ...answer, spaces: answer.memories.map(({ memory }) => memory.space).join() };
}

const failingAt =
  (failing: string, code: EngramError['code']): Ask =>
  (node) =>
    node === failing ? Promise.reject(new EngramError(code, code)) : {};

test('the hits of all partitions are merged by score, also where spaces have the same ids', async () => {
  expect(await recall(() => ({}))).toMatchObject({ spaces: '2,1,0', partial: false, confidence: 1 });
});

test.each(['unavailable', 'not_primary'] as const)('followers answer for a primary that is %s', async (code) => {
  expect(await recall(failingAt('one', code))).toMatchObject({ spaces: '2,1,0', partial: false });
});

test.each<[string, Ask, Partial<RecallTask>]>([
  ['fails', failingAt('four', 'unavailable'), {}],
  ['hangs', (node) => (node === 'four' ? new Promise(() => {}) : {}), {}],
  ['is dead', () => ({}), { order: (replicas) => replicas.filter((node) => node !== 'four') }],
])('a partition whose only replica %s is named as missing, and lowers the confidence', async (_, ask, more) => {
  expect(await recall(ask, more)).toMatchObject({
    spaces: '1,0',
    partial: true,
    missing: [{ partition: 2, node: 'four' }],
    confidence: expect.closeTo(5 / 6),
  });
});

test('what a node reports as missing is reported once, with its share', async () => {
  const missing = [{ partition: 1, reason: 'behind' }];
  const answer = await recall((node) => (node === 'one' ? { missing, penalty: 0.25 } : {}));
  expect(answer).toMatchObject({ partial: true, missing, penalty: expect.closeTo(1 / 6) });
});

test('an answer counts only for the partitions that it was asked for', async () => {
  expect((await recall(() => found([0, 1, 2]), { partitions: [1] })).spaces).toBe('1');
});

test('a refusal of the request fails the recall, and so does the failure of all nodes', async () => {
  await expect(recall(failingAt('four', 'invalid_argument'))).rejects.toMatchObject({ code: 'invalid_argument' });
  await expect(recall(failingAt('four', 'overloaded'), { partitions: [2] })).rejects.toMatchObject({
    code: 'unavailable',
  });
});

test('a node whose vectors have another length is searched by words, unless the vector fits nowhere', async () => {
  const mismatch = new EngramError('embedding_dimension_mismatch', 'Another length.');
  const fittingAt =
    (fitting: string): Ask =>
    (node, _, { cue }) => {
      if (node !== fitting && cue.embedding) throw mismatch;
      return { vectorFits: node === fitting };
    };
  expect(await recall(fittingAt('one'))).toMatchObject({ spaces: '2,1,0', partial: false });
  await expect(recall(fittingAt('none'))).rejects.toBe(mismatch);
});

test('concurrent recalls all go to the primary, although its follower is idle', async () => {
  const clock = new ManualClock();
  const search = new RecallSearch(clock);
  const asked = [];
  const task = {
    request: { spaces: '*', cue: { text: 'tea' }, limit: 9 },
    map: { table: [{ primary: 'one', followers: ['two'] }] },
    partitions: [0],
    named: new Map(),
    deadlineMs: 1_000,
    partitionOf: Number,
    order: (replicas) => replicas,
    async ask(node, partitions) {
      asked.push(node);
      return found(partitions);
    },
  } as RecallTask;
  const recalling = Promise.all([search.recall(task), search.recall(task), search.recall(task)]);
  while (!(await Promise.race([recalling, nextTurn()]))) clock.advance(1);
  expect(asked).toEqual(['one', 'one', 'one']);
});

test('a node that is asked again for its patterns gets only the time that is left', async () => {
  const clock = new ManualClock();
  const timesLeft: number[] = [];
  const ask = async (node: string, _partitions, _request, leftMs: number) => {
    if (node === 'two') return found([1]);
    timesLeft.push(leftMs);
    clock.advance(300);
    // The hit of the other node displaces one of these.
    return found([0, 2, 3]);
  };
  const table = ['one', 'two'].map((primary) => ({ primary, followers: [] }));
  const request = { spaces: '*', cue: { text: 'tea' }, limit: 3, patterns: true };
  const partitionOf = (space: string) => Number(space === '1');
  await recall(() => ({}), { ask, request, map: { table }, partitions: [0, 1], partitionOf }, clock);
  expect(timesLeft).toHaveLength(2);
  expect(timesLeft[1]).toBeLessThanOrEqual(700);
});

test('an early answer keeps the limit, and names what it lacks', async () => {
  const early: object[] = [];
  const request = { spaces: '*', cue: { text: 'tea' }, limit: 1 };
  const onImproved = (answer: object) => early.push(answer);
  await recall((node) => (node === 'four' ? new Promise(() => {}) : {}), { request, onImproved });
  expect(early.at(-1)).toMatchObject({
    memories: [{ memory: { space: '1' } }],
    partial: true,
    missing: [{ partition: 2, reason: expect.stringContaining('has not responded yet') }],
  });
});
