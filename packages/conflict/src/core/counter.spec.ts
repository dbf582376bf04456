import { expect, test } from 'vitest';
import { Counter, ObservedMap } from '../index.js';

test('a counter adds up the counts of many actors', () => {
  let counter = Counter.empty();
  for (let actor = 1; actor <= 40; actor++) counter = counter.increment(`a${actor}`, actor);
  expect(counter.value).toBe(820);
});

test('a map lists many keys in order', () => {
  const keys = Array.from({ length: 40 }, (_, at) => `k${10 + at}`);
  const map = keys.reduceRight(
    (all, key) => all.update('a', key, Counter, (count) => count.increment('a')),
    ObservedMap.empty(),
  );
  expect(Object.entries(map.value)).toEqual(keys.map((key) => [key, 1]));
});
