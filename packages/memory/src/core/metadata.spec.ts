import { expect, test } from 'vitest';
import { allSupersededBy, checkKey, expiryOf } from './metadata.js';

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

test('a key is a text of valid Unicode, 1 to 1024 bytes long', () => {
  const longest = 'ü'.repeat(512);
  for (const key of ['k', longest]) expect(() => checkKey(key)).not.toThrow();
  for (const key of ['', `${longest}k`, '\ud800', 7, undefined])
    expect(() => checkKey(key)).toThrow(
      expect.objectContaining({ code: 'invalid_argument', details: { field: 'key' } }),
    );
});

test('a correction also replaces up to 50 earlier versions, if they are ids of other memories', () => {
  const replaced = (older, earlier) =>
    allSupersededBy({ id: 'c', metadata: { 'engram.supersedes': older, engram_earlier_versions: earlier } });
  expect(replaced('b', ['a', 7, '', 'c'])).toEqual(['b', 'a']);
  expect([replaced('b', 'a'), replaced(undefined, ['a'])]).toEqual([['b'], []]);
  expect(
    replaced(
      'b',
      Array.from({ length: 60 }, (_, at) => `v${at}`),
    ),
  ).toHaveLength(51);
});
