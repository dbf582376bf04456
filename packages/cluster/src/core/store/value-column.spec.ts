import { expect, test } from 'vitest';
import { ValueColumn } from './value-column.js';

test.each([
  [3, 0],
  [4, 0],
  [5, 8],
  [513, undefined],
])('a value of %i bytes that replaces one of 4 begins at byte %s of the shared array', (length, offset) => {
  const column = new ValueColumn();
  for (const [index, value] of [
    [0, 'aaaa'],
    [1, 'bbbb'],
    [0, 'c'.repeat(length)],
  ])
    column.set(index, value);
  expect([column.viewOf(0).byteOffset, column.get(0), column.get(1)]).toEqual([offset, 'c'.repeat(length), 'bbbb']);
});

test.each(['remove', 'set'])('the array shrinks after a %s of most values', (method) => {
  const column = new ValueColumn();
  for (let index = 0; index < 10; index++) column.set(index, `${index}`.repeat(512));
  for (let index = 9; index > 0; index--) column[method](index, 'x'.repeat(513));
  expect([column.viewOf(0).buffer.byteLength < 2_400, column.get(0)]).toEqual([true, '0'.repeat(512)]);
});
