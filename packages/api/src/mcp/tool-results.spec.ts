import { expect, test } from 'vitest';
import { fields } from './tool-results.js';

test('a pinned memory is shown without an expiry, because it is kept', () => {
  const memory = { id: 'a', content: 'tea', whenMs: 0, metadata: { 'engram.expires_at': '2030-01-01T00:00:00Z' } };
  const shown = [[], ['pinned']].map((tags) => fields({ ...memory, tags }, { seesSecrets: true }).expires);
  expect(shown).toEqual(['2030-01-01T00:00:00Z', undefined]);
});
