import type { EngramError } from '@engram/kernel';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { readArray } from './json-array.js';
import { readJson } from '@engram/contract/requests/json-body';
import { jsonLevelsMax, jsonWeightMax } from '@engram/contract/requests/json-scan';

const limits = { itemsMax: 100, itemBytesMax: 100_000 };
const items = async (text: string, given = limits): Promise<unknown[]> =>
  (await readArray(Buffer.from(text), given, (value) => ({ value }))).map((item) =>
    'error' in item ? item.error.message : item.value,
  );
const messageOf = (work: () => unknown): Promise<string | undefined> =>
  Promise.resolve()
    .then(work)
    .then(
      () => undefined,
      (error: unknown) => (error as EngramError).message,
    );

const json = fc.json().filter((text) => !text.includes('__proto__'));
const blank = fc.constantFrom('', ' ', '\n', '\r\n\t');

test('reading an array item by item gives the same result as JSON.parse @slow', async () => {
  await fc.assert(
    fc.property(fc.array(json, { maxLength: 6 }), blank, async (texts, gap) => {
      const text = `${gap}[${gap}${texts.join(`${gap},${gap}`)}${gap}]${gap}`;
      expect(await items(text)).toEqual(JSON.parse(text));
    }),
    { numRuns: 500 },
  );
});

test('an array is refused exactly when JSON.parse refuses it @slow', async () => {
  const item = fc.oneof(json, fc.constantFrom('"北京 🎈"', '{"a":\n"ß"}', '[]'));
  const broken = fc
    .tuple(
      fc.array(item, { maxLength: 5 }),
      fc.nat(),
      fc.constantFrom('', ',', ']', '}', '[', '"', ':', 'x', '\n', '\\'),
    )
    .map(([texts, at, noise]) => {
      const text = `[${texts.join(',\n')}]`;
      const cut = 1 + (at % text.length);
      return text.slice(0, cut) + noise + text.slice(cut + (at % 3));
    });
  await fc.assert(
    fc.property(
      broken.filter((text) => Buffer.from(text).toString() === text),
      async (text) => {
        // The noise may leave valid JSON with an integer that would be rounded, which fails only its own item.
        const isJson = (await messageOf(() => JSON.parse(text))) === undefined;
        const expected = isJson ? undefined : expect.stringContaining('the body is not valid JSON: ');
        expect(await messageOf(() => items(text))).toEqual(expected);
      },
    ),
    { numRuns: 2_000 },
  );
});

test.each([
  ['', 'got nothing'],
  [' {"content":"x"}', 'got object'],
  ['"text"', 'got "\\"text\\""'],
  ['nonsense', 'got "nonsense"'],
])('%j is not an array', async (text, message) => {
  expect(await messageOf(() => items(text))).toContain(`a batch is an array of memories; ${message}`);
});

test('an item that is too long, has too much structure or a forbidden key does not affect the others', async () => {
  const heavy = `[${'0,'.repeat(jsonWeightMax)}0]`;
  expect(
    await items(`[1,"${'x'.repeat(200_000)}",${heavy},{"__proto__":1},2]`, { itemsMax: 5, itemBytesMax: 190_000 }),
  ).toEqual([
    1,
    expect.stringContaining('200002 bytes long'),
    expect.stringContaining('more values and keys than any memory'),
    expect.stringContaining('the key __proto__'),
    2,
  ]);
});

test('an array with one item too many is refused', async () => {
  await expect(items('[1,2,3]', { ...limits, itemsMax: 2 })).rejects.toMatchObject({
    code: 'payload_too_large',
    message: expect.stringContaining('more than 2 items') as string,
  });
});

test('the largest memory that the limits allow is within the limit of structure', async () => {
  const metadata = [
    `[${'[],'.repeat(32_000)}[]]`,
    `{${Array.from({ length: 9_000 }, (_, i) => `"${i.toString(36)}":{}`).join()}}`,
    `[${'{"":0},'.repeat(4_000)}0]`,
  ];
  const embedding = Array.from({ length: 4_096 }, () => 0.5);
  for (const each of metadata)
    expect(
      await messageOf(() =>
        readJson(
          Buffer.from(
            `{"content":"x","tags":${JSON.stringify(Array(64).fill('t'))},"embedding":${JSON.stringify(embedding)},"metadata":{"a":${each}}}`,
          ),
        ),
      ),
    ).toBeUndefined();
});

test('more structure than a memory can have is refused without parsing, and text in strings does not count as structure', async () => {
  expect(await messageOf(() => readJson(Buffer.from('['.repeat(jsonLevelsMax + 1))))).toBe(
    `the body is nested deeper than ${jsonLevelsMax} levels`,
  );
  expect(await messageOf(() => readJson(Buffer.from('{},'.repeat(100_000))))).toContain('after JSON at position 2');
  expect(await messageOf(() => readJson(Buffer.from(`{"a":[${'{},'.repeat(100_000)}`)))).toContain(
    'more values and keys',
  );
  const text = `${'\\"[{,:'.repeat(60_000)}\\\\`;
  expect(await readJson(Buffer.from(`{"a":"${text}"}`))).toEqual({ a: JSON.parse(`"${text}"`) as string });
});

test.each([
  ['[x]', 'in the item at index 0, counted from byte 1: Unexpected token'],
  ['[,1]', 'in the item at index 0, counted from byte 1: Unexpected end'],
  ['[1,]', 'in the item at index 1, counted from byte 3: Unexpected end'],
  ['["北",\n{"a":1,}]', /in the item at index 1, counted from byte 7: .* at position 8\b/],
  ['[1', 'a comma or ] must follow the item at index 0, at byte 2'],
  ['[1,2}', 'a comma or ] must follow the item at index 1, at byte 4'],
  ['[1] x', 'text follows the end of the array, at byte 4'],
  ['[]]', 'text follows the end of the array, at byte 2'],
])('the error in %j names its place', async (text, place) => {
  expect(await messageOf(() => items(text))).toMatch(place);
});

test.each([' [ ] ', '\r\n[ 1 ,\t"a,]\\"" , {"b":[null,{}]} ]\n'])(
  '%j has the items that JSON.parse finds',
  async (text) => {
    expect(await items(text)).toEqual(JSON.parse(text));
  },
);
