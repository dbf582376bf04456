import { expect, test } from 'vitest';
import { runMax, SortedNames } from './sorted-names.js';

test('names stay in order, and an insertion moves a bounded number of them', () => {
  const names = new SortedNames<string>();
  const all = Array.from({ length: 5_000 }, (_, at) => `n${(at * 7_919) % 5_000}`);
  expect(Math.max(...all.map((name) => names.add(name)))).toBeLessThanOrEqual(runMax);
  for (const name of all) if (/^n[12]|7$/.test(name)) names.delete(name);
  const left = all.filter((name) => !/^n[12]|7$/.test(name)).sort();
  for (const after of ['', 'n0', 'n15', 'n3', 'n4321', 'n999', 'z'])
    for (const limit of [1, 700, Infinity])
      expect(names.after(after, limit)).toEqual(left.filter((name) => name > after).slice(0, limit));
  for (const name of left) names.delete(name);
  names.add('only');
  expect(names.after()).toEqual(['only']);
});
