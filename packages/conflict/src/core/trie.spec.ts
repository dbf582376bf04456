import { expect, test } from 'vitest';
import { joinByKey, put, trieOf } from './trie.js';

const entriesOf = (from: number, to: number, value: number): [string, number][] =>
  Array.from({ length: to - from }, (_, at) => [`key ${from + at}`, value]);

/** A leaf has up to 16 keys, and 300 keys need two levels of branches. */
const sizes = [0, 16, 17, 300];

test.each(sizes)('a map of %i keys joins maps of any shape, and a joined key can be removed', (size) => {
  for (const otherSize of sizes) {
    const [mine, theirs] = [entriesOf(0, size, 1), entriesOf(8, 8 + otherSize, 2)];
    const joined = joinByKey(trieOf(new Map(mine)), trieOf(new Map(theirs)), (a, b) => b ?? a);
    const expected = new Map([...mine, ...theirs]);
    expect([...expected].filter(([key, value]) => joined.get(key) !== value)).toEqual([]);
    expect(joined.size).toBe(expected.size);
    expect([...expected.keys()].reduce((map, key) => put(map, key, undefined), joined).size).toBe(0);
  }
});
