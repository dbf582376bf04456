import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../tools/testing/test-tier.js';
import { outermostObjects } from './json-objects.js';

const text = fc.string({ unit: fc.constantFrom(...'"\\{}[],é\n') });
const objects = fc.array(
  fc.dictionary(text, fc.oneof(text, fc.array(fc.dictionary(text, text), { maxLength: 2 })), { maxKeys: 3 }),
  { maxLength: 4 },
);
const pieceBytes = fc.integer({ min: 1, max: 9 });

async function split(bytes: Buffer, size: number, bytesMax = Infinity) {
  async function* pieces() {
    for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
  }
  const all: string[] = [];
  for await (const found of outermostObjects(pieces(), bytesMax))
    all.push(found.kind === 'object' ? found.bytes.toString() : found.kind);
  return all;
}

test('each object is found whole, or is too long, wherever the pieces end', () =>
  fc.assert(
    fc.property(objects, pieceBytes, fc.nat(80), async (list, size, bytesMax) => {
      const texts = list.map((object) => JSON.stringify(object));
      const expected = texts.map((each) => (Buffer.byteLength(each) > bytesMax ? 'too-long' : each));
      for (const whole of [`[${texts.join(', ')}]`, texts.join('\n')])
        expect(await split(Buffer.from(whole), size, bytesMax)).toEqual(expected);
    }),
    { numRuns: cases(300) },
  ));

test('an array that ends early gives its complete objects, and says that it is cut off', () =>
  fc.assert(
    fc.property(objects, pieceBytes, fc.nat(), async (list, size, at) => {
      const bytes = Buffer.from(JSON.stringify(list));
      const length = 1 + (at % (bytes.length - 1));
      const complete = list.filter(
        (_, index) => Buffer.byteLength(JSON.stringify(list.slice(0, index + 1))) - 1 <= length,
      );
      expect(await split(bytes.subarray(0, length), size)).toEqual([
        ...complete.map((each) => JSON.stringify(each)),
        'cut-off',
      ]);
    }),
    { numRuns: cases(300) },
  ));
