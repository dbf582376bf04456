import { expect, test, vi } from 'vitest';
import { memoryWith } from '../../../test/memory-fixtures.js';
import { backlogBytesMax } from '../backlog/backlog-limit.js';
import { UnreadTexts } from '../backlog/unread-texts.js';
import { changesPerTurn, GuardedTable } from './guarded-table.js';
import { MemoryTable } from './memory-table.js';
import { defaultRecallTuning } from '../options.js';
import { recall } from '../recall.js';

const east = Float32Array.of(1, 0);
const plain = memoryWith('plain', 'tea');
const [first, second] = ['first', 'second'].map((id) => memoryWith(id, 'tea', { embedding: east }));
const newer = memoryWith('newer', 'tea', { metadata: { 'engram.supersedes': 'plain' } });

const nothing = () => undefined;
/** A mock that leaves all texts to their reader. */
const idlePace = Object.fromEntries(
  ['read', 'isBehind', 'done', 'lend', 'gathers', 'isLent', 'takeBack', 'released', 'later', 'progressed'].map(
    (name) => [name, nothing],
  ),
);

/** `turn` runs what was left for the next turn of the event loop. */
function beingRead(memories) {
  const steps = [];
  const unread = new UnreadTexts();
  const [table, reader] = [new GuardedTable(new MemoryTable(unread)), { revoke: vi.fn(), hurry: vi.fn() }];
  unread.pace = { ...idlePace, nextTurn: (step) => steps.push(step) };
  for (const memory of memories) table.add(memory);
  table.enter(reader);
  return { table, reader, turn: () => steps.splice(0).forEach((step) => step()) };
}

test.each([
  ['a further vector', 'waits', [first], (table) => table.add(second), undefined, [2, 2, 2]],
  ['a memory without a vector', 'waits', [], (table) => table.add(plain), undefined, [1, 0, undefined]],
  ['the first vector', 'revokes', [plain], (table) => table.add(first), undefined, [2, 1, 2]],
  ['removing one of two vectors', 'waits', [first, second], (table) => table.remove('first', first), true, [1, 1, 2]],
  ['removing a text', 'waits', [plain], (table) => table.remove('plain', plain), true, [0, 0, undefined]],
  ['removing the last vector', 'revokes', [first], (table) => table.remove('first', first), true, [0, 0, undefined]],
  ['removing by id alone', 'revokes', [first, plain], (table) => table.remove('plain'), true, [1, 1, 2]],
  ['removing an unknown id', 'is ignored', [first], (table) => table.remove('plain'), false, [1, 1, 2]],
  ['a late vector', 'waits', [first, plain], (table) => table.addVector('plain', east), true, [2, 2, 2]],
  ['a first late vector', 'revokes', [plain], (table) => table.addVector('plain', east), true, [1, 1, 2]],
  ['a second vector of a memory', 'is ignored', [first], (table) => table.addVector('first', east), false, [1, 1, 2]],
  ['a vector of an unknown id', 'is ignored', [first], (table) => table.addVector('plain', east), false, [1, 1, 2]],
])('while a table is read, %s %s', (_, fate, memories, change, result, expected) => {
  const { table, reader } = beingRead(memories);
  const state = () => [table.size, table.vectors, table.dimension, table.accepted - table.applied];
  expect(change(table)).toBe(result);
  expect(state()).toEqual([...expected, Number(fate === 'waits')]);
  expect(reader.revoke).toHaveBeenCalledTimes(Number(fate === 'revokes'));
  table.leave(reader);
  expect(state()).toEqual([...expected, 0]);
});

test('a vector that waits is checked at once, and its buffer may be used again', () => {
  const { table, reader } = beingRead([first, plain]);
  expect(() => table.add({ ...second, embedding: Float32Array.of(1) })).toThrow(/dimension/);
  const buffer = Float32Array.of(0, 1);
  table.add({ ...second, embedding: buffer });
  table.addVector(plain.id, buffer);
  buffer.set([0, -1]);
  table.leave(reader);
  const { hits } = recall(table.asApplied, defaultRecallTuning, { embedding: Float32Array.of(0, 1) }, { limit: 2 });
  expect(hits.map(({ id }) => id).sort()).toEqual(['plain', 'second']);
});

test('asking what is superseded revokes the readers only if a change that waits may matter', () => {
  const { table, reader } = beingRead([first]);
  table.add(plain);
  expect([table.isSuperseded(plain.id), reader.revoke.mock.calls.length]).toEqual([false, 0]);
  table.add(newer);
  expect([table.isSuperseded(plain.id), reader.revoke.mock.calls.length]).toEqual([true, 1]);
});

const mebibyte = 'x'.repeat(2 ** 19);

test.each([
  ['content', 0, 4, memoryWith('long', mebibyte)],
  ['metadata', 0, 4, memoryWith('long', 'tea', { metadata: { pages: [{ text: mebibyte }] } })],
  ['content in a large table', 3 * 2 ** 20, 48, memoryWith('long', mebibyte)],
])(
  'waiting %s hurries the readers at half of the limit, and revokes them 28 MiB beyond it',
  (_, size, limit, memory) => {
    const { table, reader } = beingRead([]);
    // The size is a mock, because such a table takes seconds to fill. A released table does not index the changes.
    vi.spyOn(table.asApplied, 'size', 'get').mockReturnValue(size);
    table.release();
    const addUntilCalled = (call) => {
      while (call.mock.calls.length === 0 && table.accepted < 200) table.add(memory);
      return table.accepted;
    };
    expect(backlogBytesMax(size)).toBe(limit * 2 ** 20);
    expect([addUntilCalled(reader.hurry), addUntilCalled(reader.revoke)]).toEqual([limit / 2, limit + 28]);
  },
);

const numbered = (count, from = 0) =>
  Array.from({ length: count }, (_, at) => memoryWith(`m${from + at}`, 'tea', { embedding: east }));

test.each([
  ['later turns', (_table, turn) => [1, 2].forEach(turn)],
  ['a reader that needs them', (table) => table.forReading()],
])('changes that have waited keep their order, and are applied by %s', (_, finish) => {
  const { table, reader, turn } = beingRead([first]);
  const memories = numbered(600);
  for (const memory of memories) table.add(memory);
  expect(table.asApplied.size).toBe(1);

  table.leave(reader);
  expect(table.remove('m599', memories[599])).toBe(true);
  expect([table.isCatchingUp, table.asApplied.size]).toEqual([true, 1 + changesPerTurn]);
  expect([table.size, table.vectors, table.has('m598'), table.has('m599')]).toEqual([600, 600, true, false]);

  finish(table, turn);
  expect([table.isFree, table.applied]).toEqual([true, table.accepted]);
  expect([table.asApplied.size, table.asApplied.has('m599')]).toEqual([600, false]);
});

test('the changes that wait become fewer in each turn, however many arrive', () => {
  const { table, reader, turn } = beingRead([first]);
  for (const memory of numbered(3 * changesPerTurn)) table.add(memory);
  table.leave(reader);
  const left = [1_000, 2_000].map((from) => {
    for (const memory of numbered(2 * changesPerTurn, from)) table.add(memory);
    turn();
    return table.accepted - table.applied;
  });
  expect(left).toEqual([changesPerTurn, 0]);
});

test('a reader follows the changes that wait, hurries those before it, and holds up the later ones', () => {
  const { table, reader } = beingRead([first]);
  const [beside, next, gone] = [1, 2, 3].map(() => ({ revoke: vi.fn() }));
  expect([table.enter(beside), reader.hurry.mock.calls.length]).toEqual([true, 0]);
  table.add(plain);
  expect([table.enter(next), reader.hurry.mock.calls.length]).toEqual([false, 1]);
  table.enter(gone);

  for (const each of [gone, reader, beside]) table.leave(each);
  table.add(second);
  expect([table.enter(next), table.asApplied.has('plain'), table.asApplied.has('second')]).toEqual([true, true, false]);

  table.leave(next);
  expect([table.isFree, next.revoke.mock.calls.length]).toEqual([true, 0]);
});

test('the text of a key is needed for its removal only while a search holds the table', () => {
  const keyed = memoryWith('keyed', 'tea', { metadata: { 'engram.key': 'drink' } });
  const { table } = beingRead([keyed, plain]);
  expect([table.canRemoveUnread('keyed'), table.canRemoveUnread('plain')]).toEqual([true, false]);
  table.enter({ revoke: nothing });
  expect(table.canRemoveUnread('keyed')).toBe(false);
  table.remove('keyed', keyed);
  expect(table.leaving('keyed')).toEqual(keyed);
});
