import { expect, test } from 'vitest';
import { KnownWords } from './known-words.js';
import { TermCache } from './words.js';

test('the words that the cache has are found, and the other pieces are left over', () => {
  const known = new KnownWords();
  const words = new TermCache(
    (written) => ({ term: written, ...(written === 'the' && { stopWord: 33 }) }),
    known.slots,
  );
  words.readWritten('the');
  words.readWritten('tea').noteNumber(1, 7);
  words.readWritten('fifteen_letters').noteNumber(1, 8);
  words.readWritten('cup').noteNumber(2, 9);

  expect(known.find("The Tea, fifteen_letters: a cup of Anna's tea", 1)).toBe(true);

  expect([...known.terms.subarray(0, known.termsEnd)]).toEqual([7, 8, 7]);
  expect([...known.stopWords.subarray(0, 3)]).toEqual([0, 2, 0]);
  expect([...known.unnumbered.subarray(0, known.unnumberedEnd)].map((slot) => words.readSlot(slot).term)).toEqual([
    'cup',
  ]);
  expect([...known.unknown.subarray(0, known.unknownEnd)]).toEqual([26, 27, 32, 34, 35, 41]);
});

test('a text that is not ASCII is left to the ordinary analysis', () => {
  expect(new KnownWords().find('café', 1)).toBe(false);
});
