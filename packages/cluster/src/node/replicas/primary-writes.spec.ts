import { expect, test } from 'vitest';
import { mapOf, placed } from '../../../test/maps.js';
import { PrimaryWrites } from './primary-writes.js';
import { diskIsFull } from './room-watch.js';

test.each([
  [
    { failure: 'broken' },
    0,
    { code: 'unavailable', message: 'broken', details: { reason: 'no-lease', epoch: 1, partition: 0 } },
  ],
  [{ isInMinorityMode: true }, 0, { message: expect.stringContaining('minority mode') }],
  [{ lackOfRoom: {} }, 0, { code: 'disk_full' }],
  [{ failure: 'broken', isInMinorityMode: true, lackOfRoom: {} }, 1, { code: 'not_ready' }],
  [{}, 0, { code: 'not_ready' }],
])('why the primary of partition 0, with %j, refuses a write to partition %i', (condition, partition, error) => {
  const map = mapOf([...'ab'], [placed('a', ['b']), placed('b', ['a'])]);
  const core = { map, lackOfRoomOf: () => ({ reason: diskIsFull }), mustHandOver: () => false };
  const node = { card: { id: 'a' }, map: () => map, leads: () => false, ...condition };
  const writes = new PrimaryWrites(node, { state: { storage: {} } }, undefined, () => core);
  expect(() => writes.checkWritable(partition)).toThrow(expect.objectContaining(error));
});
