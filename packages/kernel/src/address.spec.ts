import { expect, test } from 'vitest';
import { formatAddress, parseAddress, readAddress } from './address.js';

test.each([
  [' 10.0.0.1:7950\n', '10.0.0.1:7950'],
  ['Shop.Internal.:7950', 'shop.internal.:7950'],
  ['localhost.:7950', 'localhost:7950'],
  ['[FD00:0::5]:7950', '[fd00::5]:7950'],
  ['[fe80::1%br-lan]:7950', '[fe80::1%br-lan]:7950'],
])('%j is the address %s', (text, canonical) => {
  expect(formatAddress(readAddress(text))).toBe(canonical);
  expect(parseAddress(text)).toBeDefined();
});

test('the port is required unless there is a default', () => {
  expect(readAddress('shop')).toBeUndefined();
  expect(readAddress('shop', 7_946)).toEqual({ host: 'shop', port: 7_946 });
});
