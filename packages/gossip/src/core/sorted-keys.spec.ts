import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { SortedKeys } from './sorted-keys.js';

test('a prefix finds its keys while the set grows over several chunks and shrinks to nothing', () => {
  const random = Random.fromSeed(1);
  const keys = random.shuffle(Array.from({ length: 5_000 }, (_, at) => at.toString(7)));
  const model = new Set(keys.slice(0, 1_200));
  const sorted = new SortedKeys(model);
  const check = () => {
    for (const prefix of ['', '1', '26', '666', '7'])
      expect([...sorted.withPrefix(prefix)]).toEqual([...model].filter((key) => key.startsWith(prefix)).sort());
  };
  for (const key of keys.slice(1_200)) {
    model.add(key);
    sorted.add(key);
  }
  check();
  for (const [at, key] of random.shuffle(keys).entries()) {
    model.delete(key);
    sorted.delete(key);
    if (at % 2_499 === 0) check();
  }
  model.add('1');
  sorted.add('1');
  check();
});

test('the keys may be deleted while they are visited', () => {
  const sorted = new SortedKeys(['a', 'b', 'b\0', 'b1', 'c']);
  const visited = [];
  for (const key of sorted.withPrefix('b')) {
    visited.push(key);
    sorted.delete(key);
  }
  expect([visited, [...sorted.withPrefix('')]]).toEqual([
    ['b', 'b\0', 'b1'],
    ['a', 'c'],
  ]);
});
