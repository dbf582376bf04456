import { expect, test } from 'vitest';
import { KeySums } from './key-sums.js';

test('sums name the keys in which they differ', () => {
  const [written, found] = [new KeySums(), new KeySums()];
  for (let number = 0; number < 1_000; number++)
    for (const sums of [written, found]) sums.add('memories', `notes\0${'m'.repeat(number % 120)}${number}`);
  const keys = (table: 'spaces' | 'tombstones') => ['a', 'bb', 'ccccc', 'd'.repeat(193)].map((key) => ({ table, key }));
  for (const { table, key } of keys('spaces')) written.add(table, key);
  for (const { table, key } of keys('tombstones')) found.add(table, key);
  const { missing, extra } = KeySums.unpack(written.pack()).differences(found)!;
  expect([new Set(missing), new Set(extra)]).toEqual([new Set(keys('spaces')), new Set(keys('tombstones'))]);
});
