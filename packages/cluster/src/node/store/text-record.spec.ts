import { expect, test } from 'vitest';
import { packValue, unpackValue } from './store-values.js';
import { unpackTextRecord } from './text-record.js';

const withFields = (length) => Object.fromEntries(Array.from({ length }, (_, at) => [`f${at}`, `${at}`]));

test.each([
  ...[0, 31, 32, 255, 256, 65_535].map((length) => [true, { cookie: 'c'.repeat(length), data: '\x7f' }]),
  [true, {}],
  [true, withFields(15)],
  [false, withFields(16)],
  [false, { data: 'd'.repeat(65_536) }],
  [false, { data: 'ü' }],
  [false, { ü: 'data' }],
  [false, { data: 0 }],
  [false, { data: {} }],
  [false, { data: '\0' }],
  [false, ['a', []]],
])('read as a record of texts: %s (%#)', (isRead, value) => {
  const packed = packValue(value);
  expect([unpackTextRecord(packed), unpackValue(packed)]).toEqual([isRead ? value : undefined, value]);
});

test('a record that is cut short or goes on is left to msgpackr', () => {
  const packed = packValue({ a: 'a'.repeat(300), b: 'b'.repeat(40) });
  const damaged = [`${packed}x`, ...Array.from(packed, (_, length) => packed.slice(0, length))];
  expect(damaged.filter(unpackTextRecord)).toEqual([]);
});
