import { expect, test } from 'vitest';
import { addressComplaint, formatAddress, parseAddress, readAddress, readAddressRange } from './address.js';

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

test.each([
  [' Web-1:7946-7961 ', { host: 'web-1', port: 7_946, lastPort: 7_961 }],
  ['[::]:1-256', { host: '::', port: 1, lastPort: 256 }],
  ['10.0.0.1:80', { host: '10.0.0.1', port: 80, lastPort: 80 }],
  ['10-20', { host: '10-20', port: 7_946, lastPort: 7_946 }],
])('%j is a range of ports', (text, range) => {
  expect(readAddressRange(text, 7_946)).toEqual(range);
});

test.each(['a:9-8', 'a:0-8', 'a:1-257', 'a:65535-65536', 'a:1-', 'a:1-2-3', ':1-2', 'fd00::5:1-2', 7])(
  '%j is not a range of ports',
  (text) => {
    expect(readAddressRange(text, 7_946)).toBeUndefined();
  },
);

test('an option that takes one address says so of a range', () => {
  expect(readAddress('shop:7946-7961', 7_946)).toBeUndefined();
  expect(addressComplaint('shop:7946-7961')).toContain('takes one port, not a range');
});
