import { expect, test } from 'vitest';
import { Vocabulary } from './vocabulary.js';
import { MemoryTerms } from '../text/memory-terms.js';
import { TermCache } from '../text/words.js';

test('a term keeps its number, and words and tags have different numbers', () => {
  const vocabulary = new Vocabulary();
  const word = vocabulary.number('word', 'anna');
  const tag = vocabulary.number('tag', 'anna');
  expect(word).not.toBe(tag);
  expect(vocabulary.number('word', 'anna')).toBe(word);
  expect(vocabulary.find('tag', 'anna')).toBe(tag);
});

test('a released number is reused for the next new term, and the old term is unknown', () => {
  const vocabulary = new Vocabulary();
  const gone = vocabulary.number('word', 'gone')!;
  vocabulary.number('word', 'stays');
  vocabulary.release(gone);
  expect(vocabulary.find('word', 'gone')).toBeUndefined();
  expect(vocabulary.number('word', 'new')).toBe(gone);
  expect(vocabulary.size).toBe(2);
});

test('a word that remembers its number gets the right one in every vocabulary, and after a release', () => {
  const words = new TermCache((term) => ({ term }));
  const [one, other] = [new Vocabulary(), new Vocabulary()];
  const numberOf = (vocabulary: Vocabulary, word: string) => vocabulary.numberOfWord(words.readWritten(word))!;
  numberOf(other, 'boat');
  const number = numberOf(one, 'tea');
  expect(numberOf(one, 'tea')).toBe(number);
  expect(other.key(numberOf(other, 'tea'))).toBe('tea');
  expect(numberOf(one, 'tea')).toBe(number);
  one.release(number);
  expect(numberOf(one, 'boat')).toBe(number);
  expect(one.key(numberOf(one, 'tea'))).toBe('tea');
});

test('texts and tags get the right terms while their numbers are retired and reused', () => {
  const vocabulary = new Vocabulary();
  for (let at = 0; at < 40; at++) vocabulary.number('word', `stays${at}`);
  const editions = new Set();
  for (let round = 0; round < 100; round++) {
    const terms = [];
    const text = { content: 'boat boats tea', tags: ['milk'], fields: [`round=${round}`] };
    new MemoryTerms().read(text, vocabulary).counts.drain((term) => terms.push(term));
    const keys = ['\u0001milk', `\u0002round=${round}`, 'boat', 'milk', 'tea'];
    expect(terms.map((term) => vocabulary.key(term)).sort()).toEqual(keys);
    for (const key of [keys[1], keys[[0, 2, 3, 4][round % 4]]]) vocabulary.release(vocabulary.numberOfKey(key));
    editions.add(vocabulary.edition);
  }
  expect([vocabulary.size, vocabulary.end < 70, editions.size]).toEqual([43, true, 5]);
});

test('releasing a tag does not release the word with the same text', () => {
  const vocabulary = new Vocabulary();
  const [word, tag] = [vocabulary.number('word', 'anna'), vocabulary.number('tag', 'anna')!];
  vocabulary.release(tag);
  expect([vocabulary.find('word', 'anna'), vocabulary.find('tag', 'anna')]).toEqual([word, undefined]);
});
