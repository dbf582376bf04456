import { afterEach, expect, test, vi } from 'vitest';
import { apply, forgotten, idOf, range, space, stored } from '../../../test/segment-fixtures.js';
import { threadedStore } from '../../../test/threaded-store.js';
import { SpaceState } from './space-state.js';

afterEach(() => vi.restoreAllMocks());

const correction = (number, older, more = {}) =>
  stored(number, `correction ${number}`, { metadata: { 'engram.supersedes': idOf(older), ...more } });
const expiring = { 'engram.expires_at': new Date(5e12).toISOString() };

async function storeWith(count) {
  const add = vi.spyOn(SpaceState.prototype, 'add');
  const { store } = await threadedStore();
  apply(
    store,
    range(0, count).map((number) => stored(number)),
  );
  const marked = (asOfMs) => store.list(space, { limit: 1_000, asOfMs }).superseded ?? [];
  return { store, state: add.mock.contexts.at(-1), marked };
}

test.each([
  ['packed', 6, () => undefined],
  ['a table', 100, () => undefined],
  ['a table whose changes wait', 100, (state) => state.index.table.enter({ revoke() {} })],
])('a list marks corrected memories after the loss of an index that was %s', async (_, count, hold) => {
  const { store, state, marked } = await storeWith(count);
  apply(store, [correction(500, 0), correction(501, 1)]);
  hold(state);
  apply(store, [correction(502, 2, { engram_earlier_versions: [idOf(3)] }), forgotten(501)]);

  state.dropIndex();
  state.dropIndex();

  expect([state.isIndexed, marked()]).toEqual([false, [0, 2, 3].map(idOf)]);
});

test('without an index, the marks follow corrections that arrive, are forgotten or expire', async () => {
  const { store, state, marked } = await storeWith(100);
  apply(store, [correction(500, 0), correction(501, 1, expiring)]);
  state.dropIndex();

  apply(store, [forgotten(500), correction(502, 2)]);

  expect([marked(4e12), marked(6e12)]).toEqual([[1, 2].map(idOf), [idOf(2)]]);
  expect([state.isIndexed, store.damaged()]).toEqual([false, 0]);
});
