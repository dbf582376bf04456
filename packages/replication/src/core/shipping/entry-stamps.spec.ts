import { expect, test } from 'vitest';
import { EntryStamps } from './entry-stamps.js';

const range = (from, to) => Array.from({ length: to - from + 1 }, (_, at) => from + at);

test.each([
  ['a full ring', range(1, 256), 1, 256],
  ['a ring that has just wrapped', range(1, 257), 2, 257],
  ['a replaced end of a wrapped ring', [...range(1, 300), 290], 45, 290],
  ['a replacement before its oldest entry', [...range(1, 300), 44], 44, 44],
  ['a gap', [1, 2, 4], 4, 4],
])('no entry gets the timestamp of another in %s', (_, added, first, last) => {
  const stamps = new EntryStamps();
  for (const seq of added) stamps.add(seq, BigInt(seq));

  const known = range(0, 600).filter((seq) => stamps.at(seq) !== undefined);

  expect(known).toEqual(range(first, last));
  expect(known.map((seq) => Number(stamps.at(seq)))).toEqual(known);
});
