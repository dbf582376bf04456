import { expect, test } from 'vitest';
import { BroadcastLog } from './broadcast-log.js';
import { BroadcastStore } from './broadcast-store.js';

/** A store of a node that joined at 0, and receives at 1000. */
function storeOf(limits = {}) {
  const store = new BroadcastStore(new BroadcastLog('self', 1), {
    bytesMax: 2 ** 20,
    sendersMax: 10,
    keptMs: 60_000,
    ...limits,
  });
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

const versionOf = (generation, incarnation = 0) => ({ generation, incarnation });

test.each([
  ['its incarnation is higher, although it seems older', { version: versionOf(2, 1), ageMs: 600 }, ['y', 'z']],
  ['its generation is lower, although it seems newer', { version: versionOf(1) }, ['missed']],
  ['it has no version, and is older', { ageMs: 600 }, ['missed']],
  ['it has the same version, and is older', { version: versionOf(2), ageMs: 600 }, ['missed']],
  ['its generation is higher, although it seems older', { version: versionOf(3), ageMs: 600 }, ['y', 'z']],
  ['it has no version, and is newer', {}, ['y', 'z']],
  ['it has another name', { origin: 'b', version: versionOf(1), ageMs: 600 }, ['y', 'z']],
])('after one process of a sender, another is delivered only in order: %s', (_, fields, expected) => {
  const { accept } = storeOf();
  accept('x', { version: versionOf(2), ageMs: 500 });
  expect(accept('yz', { session: 2, ...fields })).toEqual(expected);
});

test('a lower generation is heard again once the higher one has been silent for as long as entries are kept', () => {
  const { accept } = storeOf({ keptMs: 400 });
  accept('x', { version: versionOf(2), ageMs: 500 });
  expect(accept('y', { session: 2, version: versionOf(1) })).toEqual(['y']);
});

test('skipped broadcasts are not missed, even if their update was late', () => {
  const { store, accept } = storeOf();
  expect(accept('z', { first: 5, droppedAgeMs: 500, isSkipped: true })).toEqual(['z']);
  expect([store.isPartial(59_999), store.isPartial(60_000)]).toEqual([true, false]);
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
