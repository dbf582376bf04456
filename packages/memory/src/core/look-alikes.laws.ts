import fc from 'fast-check';
import { expect, test } from 'vitest';
import { Vocabulary } from './vocabulary.js';

const term = fc.oneof(
  ...['abc', 'аб', 'בהם', 'a1'].map((letters) =>
    fc.string({ unit: fc.constantFrom(...letters), minLength: 2, maxLength: 9, size: 'max' }),
  ),
);

test('a large vocabulary finds by its index what a small one finds by comparing all terms', () => {
  const terms = fc.array(term, { minLength: 50, maxLength: 200, size: 'max' });
  fc.assert(
    fc.property(terms, terms, (stored, asked) => {
      const [small, large] = [new Vocabulary(), new Vocabulary()];
      const passing = [...new Set([...asked, ...Array.from({ length: 300 }, (_, at) => `${at}`)])];
      for (const text of passing) large.number('word', text);
      for (const text of passing) large.release(large.find('word', text)!);
      for (const text of stored) for (const each of [small, large]) each.number('word', text);
      for (const likeness of ['beginning', 'ending', 'typo'] as const) {
        const found = (vocabulary: Vocabulary) =>
          asked.map((word) =>
            Array.from(
              vocabulary.lookAlikes.of(word, likeness),
              ([at, closeness]) => vocabulary.key(at) + closeness,
            ).sort(),
          );
        expect(found(large)).toEqual(found(small));
      }
    }),
    { numRuns: 60 },
  );
});
