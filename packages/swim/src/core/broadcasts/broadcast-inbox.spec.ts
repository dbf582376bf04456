import { expect, test } from 'vitest';
import { BroadcastInbox } from './broadcast-inbox.js';

/** Reads a batch with one broadcast for each letter, and returns what the application gets. */
function read(inbox, letters, fields = {}) {
  const broadcasts = [...letters].map((topic) => ({ topic, bytes: new Uint8Array(0) }));
  const batch = { origin: 'a', session: 1, first: 0, followsGap: false, broadcasts, ...fields };
  return [...inbox.read(batch)].map((each) => each.topic ?? each);
}

test('of a batch that overlaps an earlier one, only the new broadcasts are delivered', () => {
  const inbox = new BroadcastInbox(10);
  read(inbox, 'xy');
  expect(read(inbox, 'yz', { first: 1 })).toEqual(['z']);
});

test('the next process of a sender counts from zero again', () => {
  const inbox = new BroadcastInbox(10);
  read(inbox, 'xy');
  expect(read(inbox, 'z', { session: 2 })).toEqual(['z']);
});

test('a gap is reported before the broadcasts that follow it', () => {
  expect(read(new BroadcastInbox(10), 'z', { first: 5, followsGap: true })).toEqual(['gap', 'z']);
});

test('no gap is reported if only a receipt was lost', () => {
  const inbox = new BroadcastInbox(10);
  read(inbox, 'xy');
  expect(read(inbox, 'z', { first: 2, followsGap: true })).toEqual(['z']);
});

test('a full inbox keeps the cursors of the senders that it has heard last', () => {
  const inbox = new BroadcastInbox(2);
  for (const origin of ['a', 'b', 'a', 'c']) read(inbox, 'x', { origin });
  expect(read(inbox, 'x', { origin: 'a' })).toEqual([]);
});
