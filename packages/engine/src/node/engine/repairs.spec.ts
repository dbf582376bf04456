import { setImmediate as nextTurn } from 'node:timers/promises';
import { EngramError, ManualClock, parseMemoryId, parseSpaceId } from '@engram/kernel';
import type { Operation } from '@engram/memory';
import { expect, test, vi } from 'vitest';
import { LeftOut } from '../backup/left-out.js';
import { Repairs } from './repairs.js';
import { encodeChunk } from './snapshot-chunk.js';
import { damageOf } from './refusals.js';

const space = parseSpaceId('notes');
const keyOf = (id: string) => ({ space, id: parseMemoryId(id) });
const stored = (id: string): Operation => ({
  kind: 'store',
  memory: { ...keyOf(id), content: id, tags: [], confidence: 1, whenMs: 1, storedAtMs: 1 },
});

/** A store with damaged memories, and another replica that has these. */
function damaged(ids: string[], ofOther: string[], meanwhile = (_states: Map<string, string>): unknown => undefined) {
  const states = new Map(ids.map((id) => [id, 'damaged']));
  const list = () => ids.filter((id) => states.get(id) === 'damaged').map(keyOf);
  const store = {
    damaged: () => list().length,
    integrity: { damaged: list, watch: () => {} },
    lookup: (_: string, id: string) => ({ kind: states.get(id) ?? 'absent' }),
    merge: (operations: { memory: { id: string } }[]) =>
      operations.forEach(({ memory }) => states.set(memory.id, 'memory')),
    conflict: () => undefined,
    read: (keys: { id: string }[]) => keys.map(({ id }) => stored(id)),
  } as never;
  const fetch = async (_partition: number, _keys: readonly string[], take: (part: Uint8Array) => number) => {
    meanwhile(states);
    take(encodeChunk(ofOther.map(stored)));
  };
  const clock = new ManualClock();
  const repairs = new Repairs({
    store,
    replicas: () => ({ fetch }),
    partitionOf: () => 0,
    clock,
    log: undefined,
  });
  return {
    states,
    store,
    clock,
    repairs,
    leftOut: new LeftOut({ store, repair: (memories) => repairs.repair(memories) }, () => true),
  };
}

test('a repair takes only what is still damaged', async () => {
  const { states, repairs } = damaged(['tea', 'gone'], ['tea', 'gone', 'unasked'], (now) => now.delete('gone'));
  await repairs.repair([keyOf('tea'), keyOf('gone')]);
  expect([...states]).toEqual([['tea', 'memory']]);
});

test('a backup gets a damaged memory once it is repaired, and fails if it stays damaged', async () => {
  const { leftOut } = damaged(['tea', 'lost'], ['tea']);
  leftOut.note();
  expect(await leftOut.next()).toEqual([stored('tea')]);
  await expect(leftOut.next()).rejects.toMatchObject({ details: { id: 'lost' } });
});

test('a repair begins at once, and is repeated every five seconds until nothing is damaged', async () => {
  const [ofOther, asked] = [[] as string[], vi.fn()];
  const { clock, states } = damaged(['tea'], ofOther, asked);
  const askedAfter = async (ms: number) => (clock.advance(ms), await nextTurn(), asked.mock.calls.length);
  expect([await askedAfter(0), await askedAfter(4_999)]).toEqual([1, 1]);
  ofOther.push('tea');
  expect([await askedAfter(1), states.get('tea'), clock.pending]).toEqual([2, 'memory', 0]);
});

test('a read is repeated only after damage that could be repaired, and is tried at most four times', async () => {
  const attempts = async (ofOther: string[], details: Record<string, boolean>) => {
    const { repairs, states } = damaged(['tea'], ofOther);
    const error = new EngramError('unavailable', 'unreadable', { details });
    const read = vi.fn(() => (states.set('tea', 'damaged'), Promise.reject(error)));
    await expect(repairs.whole(space, read)).rejects.toBe(error);
    return read.mock.calls.length;
  };
  expect([
    await attempts(['tea'], { damaged: true }),
    await attempts([], { damaged: true }),
    await attempts(['tea'], {}),
  ]).toEqual([4, 1, 1]);
});

test.each([
  [['tea'], 49, [100, 51]],
  [['tea'], 50, [100]],
  [[], 49, [100]],
])('a partial recall is repeated after a repair, if it has time: %j after %i ms', async (ofOther, tookMs, limits) => {
  const recall = vi.fn(async () => ({ partial: true, missing: [{}, { space }], tookMs }) as never);
  const answer = await damaged(['tea', 'lost'], ofOther).repairs.wholeRecall(100, recall);
  expect([recall.mock.calls.flat(), answer.tookMs]).toEqual([limits, tookMs]);
});

test('damage is counted, and three memories are named', () => {
  expect(['', 'abc', 'abcd'].map((ids) => damageOf(damaged([...ids], []).store))).toEqual([
    undefined,
    '3 memories are damaged on the disk of this node: notes/a, notes/b, notes/c',
    '4 memories are damaged on the disk of this node: notes/a, notes/b, notes/c, …',
  ]);
});
