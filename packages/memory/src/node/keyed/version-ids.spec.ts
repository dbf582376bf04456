import { TextMap } from '@engram/kernel/internal/text-map';
import { expect, test, vi } from 'vitest';
import { simulatedStore } from '../../../test/simulated-store.js';
import { clearRecentSlots, epochOf, nextVersion, slotOfKey } from './version-ids.js';

const slot = slotOfKey('city');

test.each([
  ['ffffffffffff', 0, 0n, 'fffffffffffe ffffffffffff ffffffffffffffff'],
  ['ffff00000000', 0x5678_9abc_def0, 0x0123_4567_89ab_cdefn, 'fffeffffffff a9876543210f fedcba9876543210'],
  ['000000000001', 2 ** 48 - 1, 2n ** 64n - 1n, '000000000000 000000000000 0000000000000000'],
])('the version after the count %s spells its numbers in descending order', (count, epoch, stamp, fields) => {
  const version = nextVersion(slot, `${slot}:${count.padEnd(40, 'f')}`, epoch, stamp);
  expect(version).toBe(`${slot}:${fields.replaceAll(' ', '')}`);
  expect(epochOf(version)).toBe(epoch);
});

test('a key keeps its slot among more keys than are remembered, and a bad key is refused each time', () => {
  const slots = Array.from({ length: 3_000 }, (_, at) => slotOfKey(`${at}`.padEnd(1_000, '.')));

  expect(new Set(slots).size).toBe(slots.length);
  expect([slotOfKey('city'), slotOfKey('city')]).toEqual([slot, slot]);
  for (const bad of ['', '', undefined, undefined]) expect(() => slotOfKey(bad)).toThrow(/^key is/);
});

test('many keys replace the remembered ones seldom, but a key that has become popular gets its turn', () => {
  clearRecentSlots();
  const set = vi.spyOn(TextMap.prototype, 'set');
  for (let at = 0; at < 32_000; at++) {
    slotOfKey(`${at}`.padEnd(1_000, '.'));
    if (at > 10_000) slotOfKey('popular');
  }
  const remembered = set.mock.calls.map(([key]) => key);
  set.mockRestore();

  expect(remembered.length).toBeLessThan(4_000);
  expect(remembered.filter((key) => key === 'popular')).toHaveLength(1);
});

test('a purge takes the recent keys out of RAM', async () => {
  const store = await simulatedStore();
  clearRecentSlots();
  const isRemembered = () => {
    const get = vi.spyOn(TextMap.prototype, 'get');
    slotOfKey('ada@example.com');
    const [{ value }] = get.mock.results;
    get.mockRestore();
    return value !== undefined;
  };
  expect([isRemembered(), isRemembered()]).toEqual([false, true]);

  await store.purge.run();

  expect(isRemembered()).toBe(false);
});
