import { expect, test } from 'vitest';
import { LargeMap } from './large-map.js';

test('keys are found, replaced and deleted before and after the map has begun to use shards', () => {
  const map = new LargeMap<number>();
  for (let key = 0; key < 66_000; key++) map.set(`${key}`, key);
  for (const key of ['1', '65998']) map.set(key, -1);
  for (const key of ['2', '65999', 'absent']) map.delete(key);
  expect(['0', '1', '2', '65997', '65998', '65999'].map((key) => map.get(key))).toEqual([
    0,
    -1,
    undefined,
    65_997,
    -1,
    undefined,
  ]);
  expect(map.has(undefined)).toBe(false);
  expect(map.size).toBe(65_998);
  expect([...map.keys()]).toHaveLength(65_998);
});
