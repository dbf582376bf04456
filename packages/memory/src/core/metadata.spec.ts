import { expect, test } from 'vitest';
import { expiryOf } from './metadata.js';

// Stored memories depend on each of these rows.
test.each([
  ['2027-05-01T09:00:00Z', '2027-05-01T09:00:00.000Z'],
  ['2027-05-01t09:00:00.5z', '2027-05-01T09:00:00.500Z'],
  ['2027-05-01T09:00:00.001999999-01:30', '2027-05-01T10:30:00.001Z'],
  ['2028-02-29T00:00:00Z', '2028-02-29T00:00:00.000Z'],
  ['9999-12-31T23:59:59-01:00', '+010000-01-01T00:59:59.000Z'],
  ['2027-05-01 09:00:00Z', undefined],
  ['2016-12-31T23:59:60Z', undefined],
  ['0999-01-01T00:00:00Z', undefined],
  ['2027-02-29T00:00:00Z', undefined],
  ['2027-05-01T24:00:00Z', undefined],
  ['2027-05-01T09:00:00', undefined],
  ['2027-05-01', undefined],
  [1_800_000_000_000, undefined],
])('a memory with the time of expiry %j expires at %s', (time, expected) => {
  const ms = expiryOf({ metadata: { 'engram.expires_at': time } });
  expect(ms === undefined ? undefined : new Date(ms).toISOString()).toBe(expected);
});
