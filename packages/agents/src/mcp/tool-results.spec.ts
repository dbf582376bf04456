import { expect, test } from 'vitest';
import { utc } from '@engram/common/zones';
import { fields, fitting } from './tool-results.js';

test('a pinned memory is shown without an expiry, because it is kept', () => {
  const memory = { id: 'a', content: 'tea', whenMs: 0, metadata: { 'engram.expires_at': '2030-01-01T00:00:00Z' } };
  const shown = [[], ['pinned']].map((tags) => fields({ ...memory, tags }, { seesSecrets: true, zone: utc }).expires);
  expect(shown).toEqual(['2030-01-01T00:00:00Z', undefined]);
});

test('a secret in a tag is masked, and ordinary tags stay', () => {
  const tags = ['secret:rotation', 'token:auth', 'password', 'DB_PASSWORD=x7Kq92mZp4'];
  const shown = fields({ id: 'a', content: 'tea', whenMs: 0, tags }, { seesSecrets: false, zone: utc });
  expect(shown.tags).toEqual([...tags.slice(0, 3), 'DB_PASSWORD=[secret]']);
});

test.each([
  [[20_000, 20_000, 2], 2],
  [[20_000, 20_001, 2], 1],
  [[40_001, 2], 1],
])('of items with %j bytes, a result has the first %i', (sizes, count) => {
  expect(fitting(sizes.map((bytes) => 'x'.repeat(bytes - 2))).length).toBe(count);
});

test('a secret in the metadata is masked, also if only its name marks it', () => {
  const metadata = { password: 'x7Kq92mZp4', seats: 3 };
  const shown = fields({ id: 'a', content: 'tea', whenMs: 0, tags: [], metadata }, { seesSecrets: false, zone: utc });
  expect(shown.metadata).toEqual({ password: '[secret]', seats: 3 });
});

test('long metadata leaves room for the short entries, and says what is left out', () => {
  const metadata = { a: 'x'.repeat(999), b: 'x'.repeat(999), c: 'x'.repeat(999), d: 'x'.repeat(999), customer: 'ada' };
  const shown = fields({ id: 'a', content: 'tea', whenMs: 0, tags: [], metadata }, { seesSecrets: true, zone: utc });
  expect(shown.metadata).toMatchObject({ customer: 'ada', a: `${'x'.repeat(500)}…`, '…': '1 more' });
});
