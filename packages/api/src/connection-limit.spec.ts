import { expect, test } from 'vitest';
import { connectionLimit } from './connection-limit.js';

const limits = (files: string): string =>
  `Limit                     Soft Limit           Hard Limit           Units\nMax open files            ${files}                 524288               files\n`;

test('connections leave file descriptors for the log, and reach the configured number if there are enough', () => {
  expect(
    [limits('1024'), limits('524288'), limits('unlimited'), limits('10'), ''].map((of) => connectionLimit(10_000, of)),
  ).toEqual([384, 10_000, 10_000, 1, 10_000]);
});
