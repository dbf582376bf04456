import * as fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { cases } from '../../../tools/testing/test-tier.js';
import { TextMap } from './text-map.js';

const keys = ['', 'a', 'b', 'ab', 'ba', '0', '1', 'ä😀'];

test.each([
  ['its own hash', undefined],
  ['a hash that most keys share', (text) => text.length % 2],
])('with %s, it responds like a Map, and keeps its order', async (_, hashOf) => {
  const name = fc.oneof(
    { arbitrary: fc.constantFrom('set', 'delete', 'get', 'has'), weight: 50 },
    fc.constant('clear'),
  );
  const call = fc.tuple(name, fc.constantFrom(...keys));
  const run = (map, calls) =>
    calls.map(([name, key], at) => {
      const result = map[name](key, at % 5 === 0 ? undefined : at);
      const visited = [];
      map.forEach((value, each, whole) => visited.push([each, value, whole === map]));
      const contents = [[...map], [...map.entries()], [...map.keys()], [...map.values()], visited];
      return JSON.stringify([result === map ? 'the map' : result, map.size, contents]);
    });
  const property = fc.property(fc.array(call, { minLength: 200 }), (calls) => {
    expect(run(new TextMap(hashOf), calls)).toEqual(run(new Map(), calls));
  });
  await fc.assert(property, { numRuns: cases(100) });
});

test('of many similar ids, hardly any reaches a Map', () => {
  const map = new TextMap();
  const ids = Array.from({ length: 20_000 }, (_, at) => `user-${at}`);
  for (const id of ids) map.set(id, 1);
  const get = vi.spyOn(Map.prototype, 'get');
  onTestFinished(() => get.mockRestore());
  const found = ids.filter((id) => map.has(id) && !map.has(`${id}x`));
  const asked = get.mock.calls.map(([key]) => key).filter((key) => String(key).startsWith('user-'));
  get.mockRestore();

  expect(found).toHaveLength(ids.length);
  // 0.2 twins are to be expected.
  expect(asked.length).toBeLessThan(20);
});
