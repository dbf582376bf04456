import { expect, test } from 'vitest';
import { forgotten, idOf, memoryOf, range, space, stored } from '../../../test/segment-fixtures.js';
import { simulatedStore } from '../../../test/simulated-store.js';

const embedding = Float32Array.of(1, 0);

test('the latest memories without a vector are offered, from the spaces that can take one, while there is RAM', async () => {
  const ram = { isFull: false, grown: () => undefined };
  const store = await simulatedStore({ ram });
  const { lateVectors } = store;
  store.merge([stored(1), stored(2), stored(3, 'tea', { embedding }), stored(4, 'tea', { space: 'other' })]);
  const wanting = (...asked) => Array.from(lateVectors.wanting(...asked), ({ storedAtMs }) => storedAtMs);

  expect([1, 2, 3].map((limit) => wanting(2, limit))).toEqual([[2], [2, 1], [2, 1, 4]]);
  expect([wanting(3, 9), wanting(2, 9, (each) => each === space)]).toEqual([[4], [2, 1]]);
  expect([lateVectors.missing(), lateVectors.spacesRefusing(2), lateVectors.spacesRefusing(3)]).toEqual([3, 0, 1]);
  expect([space, 'other', 'unknown'].map((each) => lateVectors.sample(each)?.id)).toEqual([
    idOf(3),
    undefined,
    undefined,
  ]);
  ram.isFull = true;
  expect(wanting(2, 9)).toEqual([]);
});

test('a late vector outlasts a purge, and a watcher hears when its memory is gone', async () => {
  const store = await simulatedStore();
  const { lateVectors } = store;
  store.merge(range(0, 100).map((number) => stored(number)));
  expect(
    [memoryOf(1, 'another text'), memoryOf(1), memoryOf(1)].map((memory) => lateVectors.add(memory, embedding)),
  ).toEqual([false, true, false]);
  store.merge(range(3, 100).map(forgotten));
  await store.purge.run();
  expect([
    lateVectors.has(space, idOf(1)),
    lateVectors.has(space, idOf(2)),
    lateVectors.has('unknown', idOf(1)),
  ]).toEqual([true, false, false]);

  const gone = [];
  const stop = lateVectors.watch((...key) => gone.push(key));
  store.merge([forgotten(1)]);
  stop();
  store.merge([forgotten(2)]);
  expect(gone).toEqual([[space, idOf(1)]]);
});

test('a purge shrinks an index without late vectors, and keeps its results', async () => {
  const store = await simulatedStore();
  store.merge(range(0, 100).map((number) => stored(number, undefined, { embedding })));
  store.merge(range(3, 100).map(forgotten));
  const [found, bytes] = [store.recall([space], { text: 'ferry', embedding }), store.indexes.ramBytes()];
  await store.purge.run();
  expect(store.recall([space], { text: 'ferry', embedding })).toEqual(found);
  expect(store.indexes.ramBytes()).toBeLessThan(bytes / 2);
});
