import { expect, test } from 'vitest';
import { BroadcastLog } from './broadcast-log.js';
import { BroadcastStore } from './broadcast-store.js';

/** A store of a node that joined at 0, and receives at 1000. */
function storeOf(limits = {}) {
  const store = new BroadcastStore(new BroadcastLog('self', 1), { bytesMax: 2 ** 20, sendersMax: 10, ...limits });
  /** Accepts one broadcast for each letter, and returns what the application gets. */
  function accept(letters, { ageMs = 0, size = 0, ...fields } = {}) {
    const entries = [...letters].map((topic) => ({ topic, bytes: new Uint8Array(size), ageMs }));
    const deliveries = store.accept({ origin: 'a', session: 1, first: 0, entries, ...fields }, 1_000, 0);
    return deliveries.map(({ broadcast }) => broadcast?.topic ?? 'missed');
  }
  return { store, accept };
}

test('of a segment that overlaps the log, only the new broadcasts are delivered', () => {
  const { accept } = storeOf();
  accept('xy');
  expect(accept('yz', { first: 1 })).toEqual(['z']);
});

test('a segment after a gap waits, unless its sender has dropped what is missing', () => {
  const { accept } = storeOf();
  expect(accept('z', { first: 5 })).toEqual([]);
  expect(accept('z', { first: 5, droppedAgeMs: 500 })).toEqual(['missed', 'z']);
});

test('what was sent before the join is kept, but neither delivered nor missed', () => {
  const { store, accept } = storeOf();
  expect(accept('x', { first: 5, droppedAgeMs: 3_000, ageMs: 2_000 })).toEqual([]);
  expect(store.filled.size).toBe(1);
});

test('a member does not hear its own earlier process', () => {
  expect(storeOf().accept('x', { origin: 'self', session: 2 })).toEqual([]);
});

test('the largest log gives way when memory is full', () => {
  const { store, accept } = storeOf({ bytesMax: 5_000 });
  accept('x', { origin: 'quiet' });
  accept('abcdefgh', { size: 1_000 });
  expect([...store.filled].map(({ origin, first }) => `${origin} from ${first}`)).toEqual(['quiet from 0', 'a from 5']);
});

test('a log is forgotten only well after it has ceased to be offered', () => {
  const { store, accept } = storeOf({ sendersMax: 2 });
  for (const origin of 'abcde') accept('x', { origin });
  expect(store.activeSince(0).map(({ origin }) => origin)).toEqual(['d', 'e']);
  expect(accept('x', { origin: 'b' })).toEqual([]);
  expect(store.find({ origin: 'a', session: 1 })).toBeUndefined();
});
