import { expect, test } from 'vitest';
import { defaultName } from './default-name.js';

test.each([
  ['10.0.0.5:7946', '10.0.0.5-7946'],
  ['[fe80::5%eth0]:7946', 'fe80__5_eth0-7946'],
  ['[::1]:7946', '__1-7946'],
  ['web-1.shop.:7946', 'web-1.shop.-7946'],
])('a node at %s is called %s', (address, name) => {
  expect(defaultName(address)).toBe(name);
});

test('addresses that are too long for a name still give different names', () => {
  const host = `${'a'.repeat(60)}.shop.svc.cluster.local`;
  expect(defaultName(`${host}:7946`)).not.toBe(defaultName(`${host}:7947`));
});
