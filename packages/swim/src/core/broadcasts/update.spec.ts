import { expect, test } from 'vitest';
import { readBatch, unpack } from './batch.js';
import { encodeUpdate, readUpdate } from './update.js';

const entries = [{ ageMs: 3, topic: 't', bytes: Buffer.of(1) }];
const segment = { origin: 'a', session: 2 ** 50, first: 7, droppedAgeMs: undefined, arc: 2 ** 47, entries };
const items = unpack(encodeUpdate([segment]));

test('an update is read as it was written, and never as a batch', () => {
  expect(readUpdate(items)).toEqual([segment]);
  expect(readBatch(items)).toBeUndefined();
});

test('an update with a wrong or a missing item is refused', () => {
  for (const index of items.keys()) expect(readUpdate(items.with(index, -2))).toBeUndefined();
  expect(readUpdate(items.slice(0, -1))).toBeUndefined();
});
