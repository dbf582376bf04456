import { deepStrictEqual } from 'node:assert';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { memoryWith } from '../../../test/memory-fixtures.js';
import { isShared } from '../growable.js';
import { MemoryTable } from './memory-table.js';
import { defaultRecallTuning } from '../options.js';
import { recall } from '../recall.js';

const word = fc.oneof(
  fc.constantFrom('tea', 'boat', 'boats', 'garden', 'the', '京都', 'sold?'),
  fc.string({ unit: fc.constantFrom(...'abc'), minLength: 3, maxLength: 8 }),
);
const text = fc.array(word, { minLength: 1, maxLength: 12, size: 'max' }).map((words) => words.join(' '));
const memories = fc
  .array(
    fc.record({
      text,
      tags: fc.subarray(['work', 'home']),
      whenMs: fc.nat(1_000),
      supersedes: fc.option(fc.nat(100), { freq: 2 }),
      vector: fc.option(fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 4, maxLength: 4 })),
    }),
    { maxLength: 150, size: 'max' },
  )
  .map((list) =>
    list.map(({ text, tags, whenMs, supersedes, vector }, at) =>
      memoryWith(`m${at}`, text, {
        tags,
        whenMs,
        ...(supersedes !== null && {
          metadata: { 'engram.supersedes': `m${supersedes}`, engram_earlier_versions: [`m${supersedes >> 1}`] },
        }),
        ...(vector && { embedding: Float32Array.from(vector) }),
      }),
    ),
  );

const recallsOf = (table: MemoryTable, texts: string[]) =>
  [...texts.map((text) => ({ text })), { tags: ['work'] }, { embedding: Float32Array.of(1, 2, 3, 4) }].map((cue) =>
    recall(table, defaultRecallTuning, cue, { limit: 20, explain: true }),
  );

test('a table that was made from an image goes on like one that had only the memories that remain', async () => {
  const cues = fc.array(text, { minLength: 3, maxLength: 3 });
  await fc.assert(
    fc.property(memories, fc.nat(150), fc.integer({ min: 2, max: 6 }), cues, (all, cut, every, cues) => {
      const isGone = (_: unknown, at: number) => at % every === 0;
      const original = new MemoryTable(undefined, 4);
      for (const memory of all.slice(0, cut)) original.add(memory);

      const table = original.shared();
      table.removeAll(all.filter(isGone).map(({ id }) => id));
      for (const [at, memory] of all.entries()) if (at >= cut && !isGone(memory, at)) table.add(memory);
      const reader = MemoryTable.fromImage(table.image());

      const expected = new MemoryTable();
      for (const [at, memory] of all.entries()) if (!isGone(memory, at)) expected.add(memory);
      deepStrictEqual(recallsOf(reader, cues), recallsOf(expected, cues));
      expect(reader.vocabulary.size).toBe(expected.vocabulary.size);
    }),
    { numRuns: cases(60) },
  );
});

test('a shared table stays in shared memory as it grows @slow', () => {
  const table = new MemoryTable().shared();
  for (let at = 0; at < 3_000; at++)
    table.add(memoryWith(`m${at}`, `tea word${at}s`, { metadata: { 'engram.supersedes': `old${at}` } }));
  table.removeAll(Array.from({ length: 2_990 }, (_, at) => table.id(at)));

  expect(table.image().arrays.filter((array) => !isShared(array))).toEqual([]);
});

test('an image has neither the words nor the vector of a memory that was removed', () => {
  const bytesWith = (secret: string, embedding: Float32Array) => {
    const table = new MemoryTable();
    const memory = memoryWith('gone', `tea ${secret}`, { tags: [secret], metadata: { key: secret }, embedding });
    table.add(memoryWith('stays', 'tea', { embedding: Float32Array.of(1, 1, 1, 1) }));
    table.add(memory);
    table.remove(memory.id, memory);
    return table.image().arrays.map((array) => Array.from(array));
  };

  expect(bytesWith('qwrtzpk', Float32Array.of(1, -2, 3, -4))).toEqual(
    bytesWith('xkcdvbn', Float32Array.of(-5, 6, 1, 2)),
  );
});
