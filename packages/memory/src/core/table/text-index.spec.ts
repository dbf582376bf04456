import { expect, test } from 'vitest';
import { memoryWith } from '../../../test/memory-fixtures.js';
import { MemoryTable } from './memory-table.js';

const memoryAt = (at: number, metadata = {}) => memoryWith(`m${at}`, `tea word${at}`, { metadata });

function tableOf(memories) {
  const table = new MemoryTable();
  for (const memory of memories) table.add(memory);
  table.readTexts();
  return table;
}

/** The memories with "tea", its postings, and the marked memories. */
function countsIn(table: MemoryTable): number[] {
  table.readTexts();
  const [{ postings }, tea] = [table, table.vocabulary.find('word', 'tea')];
  return [postings.count(tea), postings.length(tea), postings.marks.size];
}

test.each([
  ['by its text', {}, (table, memory) => table.remove(memory.id, memory)],
  ['by its term list', { 'engram.key': 'drink' }, (table, { id }) => table.remove(id)],
  ['by a search', {}, (table, { id }) => table.remove(id)],
])('a removal %s frees its words at once, and its ordinal after a sweep', (_, metadata, remove) => {
  const memories = Array.from({ length: 52 }, (_, at) => memoryAt(at, metadata));
  const written = tableOf(memories);
  for (const memory of memories.slice(0, 3)) remove(written, memory);
  expect(countsIn(written)).toEqual([49, 52, 3]);
  expect(written.vocabulary.find('word', 'word2')).toBeUndefined();

  const table = MemoryTable.fromImage(structuredClone({ ...written.image() }));
  table.add(memoryAt(100));
  expect([table.ordinalOf('m100'), ...countsIn(table)]).toEqual([52, 50, 53, 3]);

  remove(table, memories[3]);
  table.add(memoryAt(101));
  expect(countsIn(table)).toEqual([50, 50, 0]);
  table.add(memoryAt(102));
  expect(table.ordinalOf('m102')).toBeLessThan(4);
});

test('a key that is removed before its text is read costs the index nothing, unless a thread has got the text', () => {
  const table = tableOf([memoryAt(0)]);
  const [sent, unsent] = [1, 2].map((at) => memoryAt(at, { 'engram.key': `key${at}` }));
  table.add(sent);
  table.texts.batch(Infinity);
  table.add(unsent);
  for (const { id } of [sent, unsent]) table.remove(id);
  expect(table.texts.batch(Infinity).map(({ kind, ordinal }) => [kind, ordinal])).toEqual([
    ['add-listed', 1],
    ['remove', 1],
  ]);
});
