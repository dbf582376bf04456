import { expect, test } from 'vitest';
import { hasTaskWords, statementOf, taskWordsOf } from './task-words.js';

test.each(['\n', '\n\n', '\r\n', ' '])('the words of tasks may follow a fact after %j', (gap) => {
  const content = `Prices are in cents.${gap}Matters for: amount, new currency\n`;
  expect(statementOf(content)).toBe('Prices are in cents.');
  expect(hasTaskWords(content)).toBe(true);
});

test.each([
  '\n**Matters for:** node.js',
  '\n**Matters for**: node.js',
  '\nmatters for: node.js.',
  '\n- Matters for: node.js',
  '\nMatters for:\r\n- node\r\n- js',
  'Matters for: node.js',
])('they may be written like %j', (line) => {
  expect(statementOf(`監査。${line}`)).toBe('監査。');
  expect(taskWordsOf(`監査。${line}`).match(/\w+/g)).toEqual(['node', 'js']);
});

test.each([
  'Prices are in cents\n',
  'It needs approval. Matters for: gecko. Never run it on Fridays.',
  '\nMatters for: amount',
  'The heading is Matters for: Review',
  'Prices are in cents\nMatters for: amount\nRates are in percent',
  `Prices are in cents\nMatters for: ${'a long story '.repeat(30)}`,
])('any other text stays whole: %#', (content) => {
  expect(statementOf(content)).toBe(content);
  expect(hasTaskWords(content)).toBe(false);
});
