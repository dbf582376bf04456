import { expect, test } from 'vitest';
import { wellFormedJson } from './well-formed-json.js';

test('lone surrogates are replaced, and pairs and text that spells an escape are kept', () => {
  const json = wellFormedJson(JSON.stringify({ '\udc00': ['😀\ud83d', '\\ud83d', '\\\ud83d'] }));
  expect(JSON.parse(json)).toEqual({ '\uFFFD': ['😀\uFFFD', '\\ud83d', '\\\uFFFD'] });
});
