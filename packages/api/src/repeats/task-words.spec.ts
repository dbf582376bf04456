import { expect, test } from 'vitest';
import { hasTaskWords, statementOf } from './task-words.js';

test.each(['\n', '\n\n', '\r\n', ' '])('the words of tasks may follow a fact after %j', (gap) => {
  const content = `Prices are in cents.${gap}Matters for: amount, new currency\n`;
  expect(statementOf(content)).toBe('Prices are in cents.');
  expect(hasTaskWords(content)).toBe(true);
});

test.each([
  'Prices are in cents\n',
  '\nMatters for: amount',
  'The heading is Matters for: Review',
  'Prices are in cents\nMatters for: amount\nRates are in percent',
  `Prices are in cents\nMatters for: ${'a long story '.repeat(30)}`,
])('any other text stays whole: %#', (content) => {
  expect(statementOf(content)).toBe(content);
  expect(hasTaskWords(content)).toBe(false);
});
