import { expect, test } from 'vitest';
import { readBatch, unpack } from './batch.js';
import { decodeResponse, encodeResponse, encodeUpdate, readUpdate } from './update.js';

const entries = [{ ageMs: 3, topic: 't', bytes: Buffer.of(1) }];
const segment = {
  origin: 'a',
  session: 2 ** 50,
  version: { generation: 9, incarnation: 1 },
  first: 7,
  droppedAgeMs: 4,
  isSkipped: true,
  arc: 2 ** 47,
  entries,
};
const items = unpack(encodeUpdate([segment]));

test('an update is read as it was written, and never as a batch', () => {
  expect(readUpdate(items)).toEqual([segment]);
  expect(readBatch(items)).toBeUndefined();
});

test('an update with a wrong or a missing item is refused', () => {
  for (const index of items.keys()) expect(readUpdate(items.with(index, -2))).toBeUndefined();
  expect(readUpdate(items.slice(0, -1))).toBeUndefined();
});

test('a backfill is read as one', () => {
  const backfill = { ...segment, isSkipped: undefined, isBackfill: true };
  expect(readUpdate(unpack(encodeUpdate([backfill])))).toEqual([backfill]);
});

test('format 2 has the items of release 0.7.0', () => {
  expect(unpack(encodeUpdate([segment], 2))).toEqual([2, 'a', 2 ** 50, 7, 4, 2 ** 47, 1, 3, 't', Buffer.of(1)]);
});

test('only a response of format 3 has a status', () => {
  const status = { joinedAgoMs: 5, isPartial: true, isLeaving: false };
  expect(decodeResponse(encodeResponse([1, -2], status, 3))).toEqual({ result: [1, -2], status });
  expect(unpack(encodeResponse([1, -2], status, 2))).toEqual([2, 1, -2]);
});
