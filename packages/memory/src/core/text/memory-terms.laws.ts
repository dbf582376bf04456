import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { analyse, readText } from './analysis.js';
import { knownCharactersMax } from './known-words.js';
import { MemoryTerms, type Text } from './memory-terms.js';
import { Vocabulary } from '../postings/vocabulary.js';

/** Characters that affect where a word ends, words with special rules, and words about as long as a key. */
const piece = fc.oneof(
  fc.constantFrom(' ', ' ', ', ', "'", '_', '-', '?', '@', '[', '`', '{', '/', ':', '\0', '7', '2023'),
  fc.constantFrom('Anna', "Anna's", "it's", "a'1b", 'THE', 'the', 'yourselves', 'Ran', 'Zz', 'yesterday'),
  fc.integer({ min: 13, max: 21 }).map((length) => ` ${'bcdfghjklmnpqrtvwxzbc'.slice(0, length)} `),
  fc.constantFrom(
    '.',
    '/',
    ':',
    '@',
    '\\',
    '+',
    '++',
    '#',
    'c',
    'C',
    'aB',
    'ABcd',
    'v',
    '1.2',
    'sha256',
    'sha',
    'aa',
    'Aa',
    'AA',
  ),
  fc.string({ unit: 'binary-ascii', maxLength: 6 }),
);
const ascii = fc.array(piece, { maxLength: 30, size: 'max' }).map((pieces) => pieces.join(''));
const content = fc.oneof(
  { weight: 8, arbitrary: ascii },
  { weight: 1, arbitrary: ascii.map((text) => `${text} é`) },
  {
    weight: 1,
    arbitrary: fc
      .tuple(fc.oneof(ascii, fc.constantFrom('x ', ' a', "'1b")), fc.constantFrom(-1, 0, 1))
      .map(([text, more]) => ''.padEnd(knownCharactersMax + more, text)),
  },
);
const tags = fc.array(fc.oneof(fc.constantFrom('the-garden', 'anna', 'topic-7'), ascii), { maxLength: 3 });

/** What the ordinary analysis finds. */
function wordByWord({ content, tags }: Text) {
  const counts = new Map<string, number>();
  const stopWords = new Set<number>();
  let words = 0;
  let tellsWhen = false;
  const asks = readText(content, (word) => {
    if (word.stopWord !== undefined) return void stopWords.add(word.stopWord);
    counts.set(word.term, (counts.get(word.term) ?? 0) + 1);
    words++;
    tellsWhen ||= word.tellsWhen;
  });
  for (const tag of tags) {
    counts.set(`\u0001${tag}`, 1);
    readText(tag, ({ term, stopWord }) => {
      if (stopWord !== undefined) stopWords.add(stopWord);
      else if (!/^\d+$/.test(term) && !counts.has(term)) counts.set(term, 1);
    });
  }
  return { counts, stopWords, words, tellsWhen, asks };
}

function termsOf(terms: MemoryTerms, text: Text, vocabulary: Vocabulary): ReturnType<typeof wordByWord> {
  const { words, tellsWhen, asks, stopWords: bits } = terms.read(text, vocabulary);
  const counts = new Map<string, number>();
  terms.counts.drain((term, count) => counts.set(vocabulary.key(term), count));
  const all = Array.from({ length: 32 * bits.length }, (_, stopWord) => stopWord);
  const stopWords = new Set(all.filter((stopWord) => ((bits[stopWord >> 5]! >> stopWord) & 1) === 1));
  return { counts, stopWords, words, tellsWhen, asks };
}

test('a memory has the same terms, whether its words and tags are new, or known from this or another space @slow', async () => {
  const step = fc.record({ content, tags, fields: fc.constant([]), space: fc.nat(1), releases: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 6 }), (steps) => {
      const terms = new MemoryTerms();
      const vocabularies = [new Vocabulary(), new Vocabulary()];
      for (const { space, releases, ...text } of [...steps, ...steps]) {
        const vocabulary = vocabularies[space]!;
        const found = [1, 2].map(() => termsOf(terms, text, vocabulary));
        expect(found).toEqual([wordByWord(text), wordByWord(text)]);
        const number = vocabulary.find('word', 'anna') ?? vocabulary.find('tag', 'anna');
        if (releases && number !== undefined) vocabulary.release(number);
      }
    }),
    { numRuns: cases(300) },
  );
});

test('a text has the same analysis, whether its words are new or known', async () => {
  await fc.assert(
    fc.property(content, (text) => {
      const first = analyse(text);
      const terms: string[] = [];
      const asks = readText(text, ({ term, stopWord }) => void (stopWord ?? terms.push(term)));
      expect([first, analyse(text)]).toEqual([
        { terms, asks },
        { terms, asks },
      ]);
    }),
    { numRuns: cases(300) },
  );
});
