import { deepStrictEqual } from 'node:assert';
import { parseMemoryId } from '@engram/kernel';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { anyWord } from '../../../test/any-text.js';
import { indexOf, memoryWith } from '../../../test/memory-fixtures.js';
import type { Cue } from '../cue.js';
import { LazyIndex, smallSpace } from './lazy-index.js';
import type { Memory } from '../memory.js';
import { UnreadTexts } from '../backlog/unread-texts.js';

/** Words that reach one another by meaning, by their looks, and as parts of compounds. */
const related = `dog puppy cat tea coffee env environment kubernetes kuberentes Hausboot Boot Gartenhaus Gartenhauses
  GitHub github git hub 3f2a9c1 3f2a9c1d77 v1.2.3 京都 yesterday the who sold? home work`.split(/\s+/);
const word = fc.oneof({ weight: 5, arbitrary: fc.constantFrom(...related) }, { weight: 1, arbitrary: anyWord });
const words = (most: number) => fc.array(word, { minLength: 1, maxLength: most }).map((list) => list.join(' '));
const tags = fc.subarray(['work', 'home', 'tea time', 'a "b"\n']);
const leapDayMs = Date.UTC(2024, 1, 29);
const metadata = fc.constantFrom(
  undefined,
  { by: 'ada' },
  { by: 'é'.repeat(253) },
  { 'engram.supersedes': 'm1' },
  { 'engram.supersedes': 'm3', engram_earlier_versions: ['m2', 'm0'] },
);

const memories = fc
  .array(fc.record({ content: words(6), tags, metadata, minutes: fc.nat(9), confidence: fc.constantFrom(0.3, 1) }), {
    maxLength: smallSpace.memoriesMax + 8,
    size: 'max',
  })
  .map((list) =>
    list.map(({ content, minutes, metadata: own, ...fields }, at): Memory => {
      const whenMs = leapDayMs + minutes * 60_000;
      return memoryWith(`m${at}`, content, { ...fields, whenMs, ...(own && { metadata: own }) });
    }),
  );

const cue: fc.Arbitrary<Cue> = fc.oneof(
  { weight: 6, arbitrary: words(3).map((text) => ({ text })) },
  fc.array(word, { minLength: 60, maxLength: 90 }).map((list) => ({ text: list.join(' ') })),
  fc.constantFrom('who is the', 'zebra on 29 February', 'zebra in 2024').map((text) => ({ text })),
  fc.record({ text: words(3), tags, superseded: fc.boolean() }),
  fc.record({ text: words(3), embedding: fc.constant(Float32Array.of(1, 2)) }),
  fc.constantFrom<Cue>({ tags: ['work'] }, { metadata: { by: 'ada' } }, { afterMs: leapDayMs + 1 }),
);

function lazyOf(list: readonly Memory[]): LazyIndex {
  const index = new LazyIndex(new UnreadTexts());
  for (const memory of list) index.add(memory);
  return index;
}

test('a space answers like a full index, packed or not, and after memories were removed', async () => {
  await fc.assert(
    fc.property(memories, fc.nat(4), fc.array(cue, { minLength: 6, maxLength: 6 }), (list, every, cues) => {
      const lazy = lazyOf(list);
      const kept = list.filter((memory, at) => at % 4 !== every || !lazy.remove(memory.id, memory));
      const full = indexOf(kept);
      const options = { limit: 50, explain: true };
      for (const asked of cues) deepStrictEqual(lazy.recall(asked, options), full.recall(asked, options));
      const facts = (index: Pick<LazyIndex, 'has' | 'isSuperseded' | 'idsWithoutVector'>) => [
        index.idsWithoutVector(5),
        list.map(({ id }) => [index.has(id), index.isSuperseded(id)]),
      ];
      expect(facts(lazy)).toEqual(facts(full));
    }),
    { numRuns: cases(100) },
  );
});

test('a space gets a table when it is large or has a vector, and gives it up when it is empty', () => {
  const few = Array.from({ length: smallSpace.memoriesMax }, (_, at) => memoryWith(`m${at}`, 'tea'));
  const manyWords = Array.from({ length: 500 }, (_, at) => `${10 ** 14 + at}`).join(' ');
  expect(lazyOf(few).isPacked).toBe(true);
  expect(lazyOf([...few, memoryWith('last', 'tea')]).isPacked).toBe(false);
  expect(lazyOf([memoryWith('long', manyWords)]).isPacked).toBe(false);

  const index = lazyOf(few.slice(0, 1));
  expect(index.addVector(parseMemoryId('m0'), Float32Array.of(1, 2))).toBe(true);
  expect([index.isPacked, index.dimension, index.withoutVector]).toEqual([false, 2, 0]);
  index.remove(parseMemoryId('m0'), few[0]);
  expect([index.isPacked, index.dimension]).toEqual([true, undefined]);
});
