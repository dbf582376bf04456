import { EngramError } from '@engram/kernel';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseJson } from './json-body.js';
import { findJsonFault } from './json-position.js';

async function refusal(bytes: Buffer | string): Promise<string> {
  try {
    await parseJson(Buffer.from(bytes));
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
    fc.asyncProperty(json, async (text) => {
      expect(await parseJson(Buffer.from(text))).toEqual(JSON.parse(text));
    }),
    { numRuns: 300 },
  );
});

test('the scanner finds an error exactly when JSON.parse does @slow', async () => {
  const broken = fc.tuple(fc.json(), fc.nat(), fc.string({ maxLength: 3 })).map(([text, at, noise]) => {
    const cut = at % (text.length + 1);
    return text.slice(0, cut) + noise + text.slice(cut + (at % 3));
  });
  await fc.assert(
    fc.asyncProperty(fc.oneof(broken, fc.string()), async (text) => {
      let valid = true;
      try {
        JSON.parse(text);
      } catch {
        valid = false;
      }
      const fault = await findJsonFault(text);
      expect(fault === undefined).toBe(valid);
      if (fault) expect(fault.offset).toBeLessThanOrEqual(text.length);
    }),
    { numRuns: 2_000 },
  );
});

test.each([
  ['', 'at position 0 (line 1, column 1) the text ends where a value was expected'],
  ['{"a": 1,\n "b" 2}', 'at position 14 (line 2, column 6) there is "2}" where a colon was expected'],
  ['{"a": 1,}', 'at position 8 (line 1, column 9) there is "}" where a key in double quotes was expected'],
  ['[1 2]', 'at position 3 (line 1, column 4) there is "2]" where a comma or the end'],
  ['{"a": nul}', 'at position 6 (line 1, column 7) there is "nul}" where a value was expected'],
  ['{"a": "b\\x"}', 'at position 8'],
  ['{"a": "b\n"}', 'at position 8'],
  ['{"a": "b', 'at position 8 (line 1, column 9) the text ends where a string'],
  ['{} {}', 'at position 3 (line 1, column 4) there is "{}" where the end of the text was expected'],
  ["{'a': 1}", 'where a key in double quotes or } was expected'],
  ['NaN', 'where a value was expected'],
  ['01', 'where a value was expected'],
])('the error in %j is described', async (text, description) => {
  expect(await refusal(text)).toContain(description);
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
  expect(await parseJson(Buffer.from('\ufeff{"a":1}'))).toEqual({ a: 1 });
  expect(await refusal('\ufeff\ufeff{}')).toContain('at position 0');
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
  expect(await parseJson(Buffer.from('{"content": "__proto__ and constructor", "constructor": "Acme"}'))).toEqual({
    content: '__proto__ and constructor',
    constructor: 'Acme',
  });
});

test('a hundred thousand levels of nesting are parsed, walked and located without a stack overflow @slow', async () => {
  const deep = `${'['.repeat(100_000)}{"__proto__":1}${']'.repeat(100_000)}`;
  expect(await refusal(deep)).toContain('__proto__');
  expect(await refusal('['.repeat(100_000))).toContain('at position 100000');
  expect(await refusal('{"a":'.repeat(100_000))).toContain('at position 500000');
});

test('an error is found in text that is scanned in several turns', async () => {
  const long = `"${'\\u0041'.repeat(12_000)}`;
  expect(await refusal(long)).toContain(`at position ${long.length} (line 1`);
  expect(await refusal(`[${`${'1'.repeat(98)},\n`.repeat(3_000)}x]`)).toContain(
    'at position 300001 (line 3001, column 1)',
  );
});

test.each(['9007199254740993', '{"id":9007199254740993}'])(
  'a long list of numbers that ends with %s is refused',
  async (last) => {
    await expect(parseJson(Buffer.from(`{"list":[${'0.5,'.repeat(40)}${last}]}`))).rejects.toThrow('9007199254740993');
  },
);

test.each([
  ['[[], {}, {"a": [1, "\\u00e9\\n"]}] ', undefined],
  ['[1,]', 3],
  ['[1}', 2],
  ['{"a":1]', 6],
  ['{"a\n":1}', 3],
  ['"\\u00g9"', 1],
  ['"\\', 1],
  ['[[]', 3],
  ['[]]', 2],
])('the first fault of %j is at %s', async (text, offset) => {
  expect((await findJsonFault(text))?.offset).toBe(offset);
});

test('the search for prototype keys goes on behind a null', async () => {
  expect(await refusal('[{"__proto__": 1}, null]')).toContain('prototype');
  expect(await refusal('"__proto__"')).toBe('accepted');
  expect(await refusal('{"constructor": null}')).toBe('accepted');
});
