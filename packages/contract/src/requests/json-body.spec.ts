import { EngramError } from '@engram/kernel';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { readJson } from './json-body.js';
import { jsonLevelsMax } from './json-scan.js';

async function refusal(bytes: Buffer | string): Promise<string> {
  try {
    await readJson(Buffer.from(bytes));
  } catch (error) {
    expect(error).toBeInstanceOf(EngramError);
    expect((error as EngramError).code).toBe('invalid_argument');
    return (error as EngramError).message;
  }
  return 'accepted';
}

test('any JSON is parsed as JSON.parse does @slow', async () => {
  const json = fc.json().filter((text) => !text.includes('__proto__'));
  await fc.assert(
    fc.property(json, async (text) => {
      expect(await readJson(Buffer.from(text))).toEqual(JSON.parse(text));
    }),
    { numRuns: 300 },
  );
});

test.each([
  ['', 'Unexpected end of JSON input'],
  ['{"a": 1,\n "b" 2}', 'at position 14'],
  ['{"a": 1,}', 'at position 8'],
  ['{"a": "b\n"}', 'at position 8'],
  ['{"a": "b', 'Unterminated string in JSON at position 8'],
  ['{} {}', 'at position 3'],
])('the error in %j is described', async (text, description) => {
  expect(await refusal(text)).toContain(description);
});

test.each([
  ['{"a": nul}', String.raw`"}" in "{\"a\": nul}"`],
  ['NaN', '"NaN"'],
  ['[\n\u001b]', String.raw`"\u{1b}" in "[\u{a}\u{1b}]"`],
  [`["${'a'.repeat(50_000)}", secret, "${'b'.repeat(50_000)}"]`, String.raw`"s" in "aaaaaaa\", secret, \"b"`],
])('text around an error is escaped, short, and only in the hint (%#)', async (text, place) => {
  const error = await readJson(Buffer.from(text)).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({
    message: 'the body is not valid JSON: Unexpected token',
    hint: `Correct the JSON at ${place} and send it again.`,
  });
  expect(String((error as Error).cause)).toBe('SyntaxError: Unexpected token');
});

test('bytes that are not UTF-8 are refused with the position of the first one', async () => {
  const good = Buffer.from('{"content":"Straße 北京 🎈');
  for (const bad of [
    [0xff],
    [0xc3, 0x28],
    [0xe2, 0x28, 0xa1],
    [0xed, 0xa0, 0x80],
    [0xc0, 0xaf],
    [0xf5, 0x80, 0x80, 0x80],
    [0xe5, 0x8c],
  ]) {
    const bytes = Buffer.concat([good, Buffer.from(bad), Buffer.from('"}')]);
    expect(await refusal(bytes)).toContain(`byte ${good.length} `);
  }
  expect(await refusal(Buffer.from([0xff]))).toContain('byte 0 ');
  expect(await refusal(Buffer.from([0x22, 0xe5, 0x8c]))).toContain('byte 1 ');
});

test('a byte order mark at the start is ignored', async () => {
  expect(await readJson(Buffer.from('\ufeff{"a":1}'))).toEqual({ a: 1 });
  expect(await refusal('\ufeff\ufeff{}')).toContain('not valid JSON');
});

test.each([
  '{"__proto__": {}}',
  '{"a": [{"__proto__": 1}]}',
  '{"\\u005f_proto__": 1}',
  '{"constructor": {"prototype": {}}}',
  '{"a": {"c\\u006fnstructor": {"prototype": 1}}}',
])('a key that would reach a prototype is refused in %s', async (text) => {
  expect(await refusal(text)).toContain('prototype');
});

test('text that only mentions prototypes is accepted', async () => {
  expect(await readJson(Buffer.from('{"content": "__proto__ and constructor", "constructor": "Acme"}'))).toEqual({
    content: '__proto__ and constructor',
    constructor: 'Acme',
  });
});

test('the deepest nesting that is allowed is parsed and walked without a stack overflow', async () => {
  const levels = jsonLevelsMax - 1;
  expect(await refusal(`${'['.repeat(levels)}{"__proto__":1}${']'.repeat(levels)}`)).toContain('__proto__');
  expect(await refusal('{"a":'.repeat(levels))).toContain('Unexpected end of JSON input');
});

test.each(['9007199254740993', '{"id":9007199254740993}'])(
  'a long list of numbers that ends with %s is refused',
  async (last) => {
    await expect(readJson(Buffer.from(`{"list":[${'0.5,'.repeat(40)}${last}]}`))).rejects.toThrow('9007199254740993');
  },
);

test('the search for prototype keys goes on behind a null', async () => {
  expect(await refusal('[{"__proto__": 1}, null]')).toContain('prototype');
  expect(await refusal('"__proto__"')).toBe('accepted');
  expect(await refusal('{"constructor": null}')).toBe('accepted');
});
