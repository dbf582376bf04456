import { expect, test } from 'vitest';
import { stopWords } from '../text/english.js';
import { StopWordSets, stopWordSetWords } from './stop-word-sets.js';

test('a cleared memory holds no stop word, and its neighbours keep theirs', () => {
  const sets = new StopWordSets();
  for (const ordinal of [1, 2, 3]) sets.set(ordinal, new Uint32Array(stopWordSetWords).fill(0xffff_ffff));
  sets.clear(2);
  for (const word of [0, stopWords.length - 1]) {
    const holders: number[] = [];
    sets.eachHolder(word, (ordinal) => holders.push(ordinal));
    expect([holders, sets.count(word)]).toEqual([[1, 3], 2]);
  }
});
