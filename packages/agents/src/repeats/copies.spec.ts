import { expect, test } from 'vitest';
import { textKey } from './copies.js';

test.each([
  ['Deploys are blue', ' deploys  are\nblue. '],
  ['Le café ferme', 'le cafe\u0301 ferme'],
  ['Сервер в Москве', 'сервер в Москве.'],
  ['我们用缓存', '我们用缓存。'],
])('%j and %j are one text', (a, b) => expect(textKey(a)).toBe(textKey(b)));

test.each([
  ['Set DEBUG to true', 'Set debug to true'],
  ['DEBUG is true', 'debug is true'],
  ['The wifi password is Sunshine', 'The wifi password is sunshine'],
  ['Edit the Makefile', 'Edit the makefile'],
  ['Makefile', 'makefile'],
  ['UserId is the key', 'userId is the key'],
  ['X is 1', 'x is 1'],
  ['Use ls -r', 'Use ls -R'],
  ['The field is userId', 'The field is userID'],
  ['The code is aB3x', 'The code is ab3x'],
  ['Run git add .', 'Run git add'],
  ['Run cd ..', 'Run cd .'],
  ['Deploys are blue', 'Deploys are blue?'],
  ['a:\n  b: 1', 'a:\nb: 1'],
])('%j and %j are two texts', (a, b) => expect(textKey(a)).not.toBe(textKey(b)));

test('a text of more than 8 000 characters is only trimmed', () => {
  const starts = [8_000, 8_001].map((length) => textKey(' Tea  is '.padEnd(length, 'x')).slice(0, 7));
  expect(starts).toEqual(['tea is ', 'Tea  is']);
});
