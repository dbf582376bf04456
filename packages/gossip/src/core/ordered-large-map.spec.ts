import { expect, test } from 'vitest';
import { OrderedLargeMap } from './ordered-large-map.js';

test('keys are in the order of a Map, also when earlier pages lose keys', () => {
  const [map, model] = [new OrderedLargeMap<number>(), new Map<string, number>()];
  for (const each of [map, model]) {
    for (let key = 0; key < 65_540; key++) each.set(`${key}`, key);
    for (const key of ['1', '65537', 'absent']) each.delete(key);
    for (const key of ['2', '65538', '1', '65537', 'new']) each.set(key, -1);
  }
  expect([...map].join()).toBe([...model].join());
  expect(['0', '1', '65538', 'absent'].map((key) => map.get(key))).toEqual([0, -1, -1, undefined]);
});
