import { expect, test } from 'vitest';
import { columnsOf, excerpt } from './excerpt.js';

test.each([
  ['red ferry', { columns: 9 }, ['red ferry']],
  ['red ferry', { columns: 8 }, ['red fer…']],
  ['图书馆', { columns: 4 }, ['图…']],
  ['the red ferry', { columns: 10, lines: 2 }, ['the red', 'ferry']],
  ['the red ferry', { columns: 7, lines: 2 }, ['the red', 'ferry']],
  ['a lighthouse', { columns: 8, lines: 2 }, ['a lighth', 'ouse']],
  ['at nine the red ferry', { columns: 10, words: [{ text: 'ferry', start: 16 }] }, ['…ferry']],
])('%j with %j is shown as %j', (text, options, lines) => expect(excerpt(text, options)).toEqual(lines));

test('a wide character takes two columns', () => expect(['tea', '图书馆'].map(columnsOf)).toEqual([3, 6]));
