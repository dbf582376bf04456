import { expect, test } from 'vitest';
import { UnloggedStores } from './unlogged-stores.js';

const store = { kind: 'store', memory: { space: 'travel', id: 'ferry' } };

test.each([
  ['that the log lacks', [], true],
  ['that the log has after the snapshot', [{ epoch: 2, seq: 6 }], true],
  ['that the log has at the snapshot', [{ epoch: 2, seq: 5 }], false],
  ['that the log has before and after the snapshot', [4, 6].map((seq) => ({ epoch: 2, seq })), false],
  ['of an earlier epoch, which may have a lower place by now', [{ epoch: 1, seq: 6 }], false],
])('whether a snapshot leaves out a store %s', (_which, entries, isLeftOut) => {
  const unlogged = new UnloggedStores();
  unlogged.add('travel', 'ferry');
  for (const entry of entries) unlogged.applied(store, entry);
  expect(unlogged.isLeftOut(store, 5, 2)).toBe(isLeftOut);
});

test('a tombstone stays in, and so does a store that waits no more', () => {
  const unlogged = new UnloggedStores();
  unlogged.add('travel', 'ferry');
  expect(unlogged.isLeftOut({ kind: 'forget', space: 'travel', id: 'ferry' }, 5, 2)).toBe(false);
  unlogged.delete(store);
  expect(unlogged.isLeftOut(store, 5, 2)).toBe(false);
});
