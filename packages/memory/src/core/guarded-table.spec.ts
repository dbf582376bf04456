import { expect, test, vi } from 'vitest';
import { memoryWith } from '../../test/memory-fixtures.js';
import { GuardedTable, memoriesPerLimit, waitingLimits } from './guarded-table.js';
import { MemoryTable } from './memory-table.js';
import { defaultRecallTuning } from './options.js';
import { recall } from './recall.js';

const east = Float32Array.of(1, 0);
const plain = memoryWith('plain', 'tea');
const [first, second] = ['first', 'second'].map((id) => memoryWith(id, 'tea', { embedding: east }));
const newer = memoryWith('newer', 'tea', { metadata: { 'engram.supersedes': 'plain' } });

function beingRead(memories, isSlow = false) {
  const [table, reader] = [new GuardedTable(new MemoryTable()), { revoke: vi.fn(), isSlow }];
  for (const memory of memories) table.add(memory);
  table.enter(reader);
  return { table, reader };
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

test.each([
  [waitingLimits.changesMax, 1],
  [16, waitingLimits.bytesMax / 32],
])('the readers are revoked when %i changes of %i characters wait', (count, length) => {
  const { table, reader } = beingRead([]);
  // A released table does not index them.
  table.release();
  const memory = memoryWith('long', 'x'.repeat(length));
  for (let at = 1; at < count; at++) table.add(memory);
  expect(reader.revoke).not.toHaveBeenCalled();
  table.add(memory);
  expect(reader.revoke).toHaveBeenCalledOnce();
});

const numbered = (count) => Array.from({ length: count }, (_, at) => memoryWith(`m${at}`, 'tea', { embedding: east }));

test.each([
  ['steps', (table) => expect(Array.from({ length: 9 }, () => table.applySome())).toContain(false)],
  [
    'further changes',
    (table) =>
      numbered(1_700)
        .slice(200)
        .forEach((memory) => table.add(memory)),
  ],
  ['a reader that needs them', (table) => table.forReading()],
])('changes that have waited for a slow reader keep their order, and are applied by %s', (_, finish) => {
  const { table, reader } = beingRead([first], true);
  const memories = numbered(200);
  for (const memory of memories) table.add(memory);
  expect([table.applySome(), table.asApplied.size]).toEqual([false, 1]);

  table.leave(reader);
  expect(table.remove('m199', memories[199])).toBe(true);
  expect(table.asApplied.size).toBeLessThan(50);
  expect([table.size, table.vectors, table.has('m198'), table.has('m199')]).toEqual([200, 200, true, false]);
  expect(table.applied).toBe(-1);

  finish(table);
  expect(table.applied).toBe(table.accepted);
  expect([table.asApplied.size, table.asApplied.has('m199')]).toEqual([table.size, false]);
});

test.each([
  ['a slow reader', 3, []],
  ['a slow reader beside another', 1, [{ revoke() {} }]],
])('in a large table, %s is revoked at %i × the limit', (_, times, others) => {
  const { table, reader } = beingRead([], true);
  // The size is a mock, because such a table takes seconds to fill.
  vi.spyOn(table.asApplied, 'size', 'get').mockReturnValue(3 * memoriesPerLimit);
  for (const other of others) table.enter(other);
  table.release();
  for (let at = 1; at < times * waitingLimits.changesMax; at++) table.add(plain);
  expect(reader.revoke).not.toHaveBeenCalled();
  table.add(plain);
  expect(reader.revoke).toHaveBeenCalledOnce();
});

test.each([
  ['also revokes a slow reader', true, 1],
  ['ends beside a fast reader', false, 0],
])('catching up %s that has entered during a pause', (_, isSlow, revocations) => {
  const { table } = beingRead([], true);
  for (let at = 0; at < 200; at++) table.add(memoryWith(`m${at}`, 'tea'));
  const steps = table.catchUp();
  steps.next();
  const next = { revoke: vi.fn(), isSlow };
  table.enter(next);
  expect([...steps].length).toBeLessThan(10);
  expect(next.revoke).toHaveBeenCalledTimes(revocations);
  expect(table.applied === table.accepted).toBe(isSlow);
});
