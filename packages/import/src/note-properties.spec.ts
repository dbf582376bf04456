import { expect, test } from 'vitest';
import { subjectOf } from './note-properties.js';

test.each([
  ['0003-use-redis', '3. Use Redis', undefined],
  ['cafe', 'Café', undefined],
  ['use-redis', 'Use', 'use-redis'],
  ['Gateway', '…', 'Gateway'],
  ['ops___dns%3A zones', '', 'ops/dns: zones'],
])('the file %j with the title %j has the subject %j', (stem, title, subject) =>
  expect(subjectOf(stem, title)).toBe(subject),
);
