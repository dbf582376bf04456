import { expect, test } from 'vitest';
import { rememberedCharactersMax, TermCache, wordsRememberedMax } from './words.js';

/** The term of a word is the word in capitals; `asked` lists the words that were not in the cache. */
function wordsInCapitals(): { readonly words: TermCache; readonly asked: string[] } {
  const asked: string[] = [];
  const words = new TermCache((written) => {
    asked.push(written);
    return { term: written.toUpperCase() };
  });
  return { words, asked };
}

const read = (words: TermCache, text: string, from = 0, to = text.length) => {
  for (let at = from; at < to; at++) words.letters[at - from] = text.toLowerCase().charCodeAt(at);
  return words.read(text, from, to);
};

test('a word is analysed once, wherever it occurs and whatever its case', () => {
  const { words, asked } = wordsInCapitals();
  expect(read(words, 'the tea is hot', 4, 7).term).toBe('TEA');
  expect(read(words, 'no coffee', 3, 9).term).toBe('COFFEE');
  expect(read(words, 'No Tea', 3, 6).term).toBe('TEA');
  expect(asked).toEqual(['tea', 'coffee']);
  expect(words.size).toBe(2);
});

test('words with a common beginning, and words in other scripts, are distinguished', () => {
  const { words, asked } = wordsInCapitals();
  const written = ['te', 'tea', 'teas', 'teash', 'teashop', 'tea', 'чай', 'чаи', '\u0174ea', 'tea', 'чай'];
  expect(written.map((word) => words.readWritten(word).term)).toEqual(written.map((word) => word.toUpperCase()));
  expect(asked).toEqual([...new Set(written)]);
});

test('a term that is no written word stays as it is', () => {
  const { words } = wordsInCapitals();
  expect(words.readTerm('the').term).toBe('the');
});

test('a word of the maximum length is cached, a longer one is analysed each time', () => {
  const { words, asked } = wordsInCapitals();
  const longest = 'z'.repeat(rememberedCharactersMax);
  for (const word of [longest, longest, `${longest}z`, `${longest}z`])
    expect(read(words, word).term).toBe(word.toUpperCase());
  expect(asked).toEqual([longest, `${longest}z`, `${longest}z`]);
});

test('a word knows its number only in the vocabulary that noted it last', () => {
  const { words } = wordsInCapitals();
  expect(read(words, 'tea').numberIn(1)).toBeUndefined();
  read(words, 'tea').noteNumber(1, 16_777_214);
  read(words, 'coffee').noteNumber(1, 5);
  expect(read(words, 'tea').numberIn(1)).toBe(16_777_214);
  expect(read(words, 'tea').numberIn(2)).toBeUndefined();
  read(words, 'tea').noteNumber(2, 7);
  expect([read(words, 'tea').numberIn(1), read(words, 'tea').numberIn(2)]).toEqual([undefined, 7]);
});

test('stop words and words for times are kept apart from other words', () => {
  const words = new TermCache((written) => ({
    term: written === 'the' ? '' : written,
    ...(written === 'the' && { stopWord: 0 }),
    tellsWhen: written === 'today',
  }));
  for (const _ of [1, 2]) {
    const kinds = ['the', 'today', 'tea'].map((written) => {
      const { term, stopWord, tellsWhen } = read(words, written);
      return { term, stopWord, tellsWhen };
    });
    expect(kinds).toEqual([
      { term: '', stopWord: 0, tellsWhen: false },
      { term: 'today', stopWord: undefined, tellsWhen: true },
      { term: 'tea', stopWord: undefined, tellsWhen: false },
    ]);
  }
});

test('a full cache replaces words, and each word still gets its own term @slow', () => {
  const { words } = wordsInCapitals();
  // One expectation per pass, because a quarter of a million of them would take most of the time of the test.
  const written = Array.from({ length: 2 * wordsRememberedMax }, (_, i) => `w${i}`);
  const misread = (): string[] => written.filter((word) => read(words, word).term !== word.toUpperCase());
  expect(misread()).toEqual([]);
  expect(words.size).toBeLessThanOrEqual(wordsRememberedMax);
  expect(words.size).toBeGreaterThan(wordsRememberedMax / 2);
  expect(misread()).toEqual([]);
});
