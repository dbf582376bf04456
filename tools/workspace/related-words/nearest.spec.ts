import { expect, test } from 'vitest';
import { relatedPairs, type PlacedWord } from './nearest.js';
import { tableOf } from './table.js';

/** Words in a plane, from angles in degrees, with a third component that they share. Their opposites follow, so that only it remains in the mean. */
const wordsAt = (degrees: readonly number[], level: number, shared = 0): PlacedWord[] =>
  [...degrees, ...degrees.map((angle) => angle + 180)].map((angle) => ({
    level,
    vectors: [Float32Array.of(Math.cos((angle * Math.PI) / 180), Math.sin((angle * Math.PI) / 180), shared)],
  }));

test('each pair is listed once, at its later word, and a closer pair has a higher grade', () => {
  expect(relatedPairs(wordsAt([0, 10, 80], 10)).slice(0, 3)).toEqual([
    [],
    [{ to: 0, grade: 7 }],
    [{ to: 1, grade: 2 }],
  ]);
});

test('rare words must be closer than common ones', () => {
  expect(relatedPairs(wordsAt([0, 70], 10))[1]).toHaveLength(1);
  expect(relatedPairs(wordsAt([0, 70], 50))[1]).toEqual([]);
});

test('what all words of a level share does not relate them', () => {
  expect(relatedPairs([...wordsAt([0], 10, 5), ...wordsAt([90], 20, -5)]).flat()).toEqual([]);
});

test('the table numbers only the terms that have a relation', () => {
  expect(tableOf(['fog', 'dog', 'cat', 'puppi'], [[], [], [{ to: 1, grade: 2 }], [{ to: 2, grade: 7 }]])).toContain(
    '`dog: cat:AAC puppi:AAP`',
  );
});
