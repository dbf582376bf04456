import { expect, test } from 'vitest';
import { anyVersion } from './commands.js';
import { receiptMs } from './receipts.js';
import { never } from './rows.js';
import { StoreReplica } from './store-replica.js';

/** The id 21 is batch 1 of epoch 2. */
const idOf = (id) => ({ epoch: Math.floor(id / 10), number: id % 10 });
const batch = (id, parent, committed = 0, more = {}) => ({
  ...idOf(id),
  parent: idOf(parent),
  committed: idOf(committed),
  now: 0,
  roomBytes: 1e6,
  sharesRoom: true,
  versionsAbove: 0,
  commands: [],
  ...more,
});
function after(...batches) {
  const replica = new StoreReplica();
  for (const each of batches) replica.accept(each);
  return replica;
}

test.each([
  ['report nothing new', [batch(15, 14)], true],
  ['commit what it has', [batch(12, 11, 11)], true],
  ['come in reverse', [batch(14, 13, 13), batch(13, 12), batch(12, 11)], true],
  ['commit what it lacks', [batch(13, 12, 12), batch(21, 0)], false],
])('whether a replica can run batches that %s', (_, coming, expected) => {
  expect(after(batch(11, 0)).canRun(coming)).toBe(expected);
});

test('the open branch is the highest that has no gap, and a commit returns results once', () => {
  const replica = after(batch(11, 0), batch(12, 11), batch(22, 11), batch(35, 34));
  expect([replica.openBranch(), replica.nextNumber]).toMatchObject([[idOf(11), idOf(22)], 6]);
  expect([22, 22, 11].map((id) => replica.commit(idOf(id)))).toEqual([[], undefined, undefined]);
});

test.each([
  [0, 11, 2],
  [11, 11, 2],
  [12, 13, 1],
  [14, 14, 0],
])('the image %i leaves a replica with a gap at %i, with %i batches', (id, head, pending) => {
  const replica = after(batch(11, 0), batch(13, 12, 11), batch(14, 13, 13));
  replica.install({ ...replica.image, head: idOf(id) });
  expect([replica.image.head, replica.pending.length]).toMatchObject([idOf(head), pending]);
});

test.each([
  [true, 32, { epoch: 9, number: 1, parent: idOf(82) }],
  [false, undefined, undefined],
])('only format 5 remembers how the last epochs began: %s', (sharesRoom, ...expected) => {
  const ids = Array.from({ length: 41 }, (_, at) => [10 * at + 11, 10 * at + 12])
    .flat()
    .slice(0, -1);
  const { openings } = after(...ids.map((id, at) => batch(id, ids[at - 1] ?? 0, ids[at - 1], { sharesRoom }))).image;
  expect([openings?.length, openings?.[0]]).toEqual(expected);
});

test.each([
  [4, 1, 5],
  [5, 0, receiptMs],
  [receiptMs, 0, never],
])('a batch at %i leaves %i keys, and the next expiry at %i', (now, ...expected) => {
  const set = {
    verb: 'set',
    key: 'k',
    value: '',
    ifVersion: anyVersion,
    ttlMs: 5,
    caller: 1,
    number: 0,
    lowestOpen: 0,
    beganAt: 0,
  };
  const { image, firstExpiry } = after(
    batch(11, 0, 0, { commands: [set], versionsAbove: 70 }),
    batch(12, 11, 12, { now }),
  );
  expect([image.version, image.rows.keys.length, firstExpiry]).toEqual([71, ...expected]);
});
