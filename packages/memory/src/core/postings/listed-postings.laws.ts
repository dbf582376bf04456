import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { Random } from '@engram/kernel';
import { memoryWith } from '../../../test/memory-fixtures.js';
import { ListedPostings, noEntry } from './listed-postings.js';
import { MemoryTable } from '../table/memory-table.js';
import { countIn, ordinalIn } from './postings.js';

const words = ['tea', 'cat', 'dog', 'boat', 'rain', 'garden'];
/** No term gets a column, and the lists have runs of all lengths. */
const table = new MemoryTable(undefined, Infinity);
const random = Random.fromSeed('lists');
for (let number = 0; number < 600; number++) {
  const text = words.map((word, at) => (random.chance(2 ** -at) ? `${word} `.repeat(1 + random.below(3)) : ''));
  table.add(memoryWith(`m${number}`, text.join('')));
}
table.readTexts();

const list = fc.record({
  term: fc.constantFrom(...words).map((word) => table.vocabulary.find('word', word)!),
  share: fc.double({ min: 1e-12, max: 1, noNaN: true }),
});
const cue = fc.record({
  lists: fc.array(list, { maxLength: 6 }),
  least: fc.double({ min: -1, max: 4, noNaN: true }),
  room: fc.constantFrom(4_000, 4_000, 4_000, 100_000),
});

test.each([
  ['WebAssembly', true],
  ['JavaScript', false],
])('in %s, the chain of a memory has its postings of this cue alone, and is chosen by their sum', async (_, isFast) => {
  await fc.assert(
    fc.property(fc.array(cue, { minLength: 1, maxLength: 6 }), (cues) => {
      const listed = new ListedPostings(2_000, isFast);
      for (const { lists, least, room } of cues) {
        listed.begin(table, room);
        const expected = Array<string>(table.size).fill('');
        for (const [at, { term, share }] of lists.entries()) {
          listed.add(table, term, at, share);
          for (const posting of table.postings.of(term)) expected[ordinalIn(posting)] += ` ${at}:${posting}`;
        }
        const { columns } = listed;
        const chainTo = (entry: number): string =>
          entry === noEntry
            ? ''
            : `${chainTo(columns.previous[entry]!)} ${columns.lists[entry]}:${columns.postings[entry]}`;
        expect(expected.findIndex((chain, ordinal) => chainTo(listed.lastOf(ordinal)) !== chain)).toBe(-1);

        const chosen = new Set(columns.chosen.subarray(0, listed.choose(1, listed.end, least)));
        const sumTo = (entry: number): number =>
          entry === noEntry
            ? 0
            : sumTo(columns.previous[entry]!) + lists[columns.lists[entry]!]!.share * countIn(columns.postings[entry]!);
        const isWrong = (entry: number): boolean =>
          chosen.has(entry) ? sumTo(entry) < least - 1e-4 : sumTo(entry) >= least;
        expect(Array.from({ length: listed.end - 1 }, (_, at) => at + 1).filter(isWrong)).toEqual([]);
      }
    }),
    { numRuns: cases(30) },
  );
});
