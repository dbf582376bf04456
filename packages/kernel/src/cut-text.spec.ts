import { expect, test } from 'vitest';
import { shorten, textStart } from './cut-text.js';
import { describeText } from './describe-value.js';

test.each(['😀', '👩‍👩‍👧', '🇳🇴', '👍🏽', 'e\u0301', '\u1112\u1161\u11ab', 'कि', '1️⃣', '𠮷', 'x'])(
  'a run of %s is cut only between its characters',
  (character) => {
    const text = `a${character.repeat(4)}`;
    for (let lengthMax = 1; lengthMax <= text.length; lengthMax++)
      expect(textStart(text, lengthMax)).toBe(`a${character.repeat(Math.floor((lengthMax - 1) / character.length))}`);
  },
);

test('a grapheme that is longer than the limit is cut between code points', () => {
  expect(textStart(`e${'\u0301'.repeat(50)}`, 3)).toBe('e\u0301\u0301');
  expect(textStart('👍🏽', 3)).toBe('👍');
  expect(textStart('👍', 1)).toBe('');
});

test('a shortened text fits its limit with the ellipsis, and has no lone surrogate', () => {
  expect(shorten('abc', 3)).toBe('abc');
  expect(shorten('ab😀c', 4)).toBe('ab…');
  expect(shorten('a\ud83d', 4)).toBe('a\uFFFD');
});

test('a quoted text keeps a letter with its accent', () => {
  expect(describeText('cafe\u0301s', 4)).toBe('"caf"… (6 characters)');
});
