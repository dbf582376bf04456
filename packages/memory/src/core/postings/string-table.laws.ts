import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { ImageReader, ImageWriter } from '../table/table-image.js';
import { StringTable } from './string-table.js';

function imageOf(table) {
  const image = new ImageWriter();
  table.writeTo(image);
  return image;
}

function reopened(table) {
  const { numbers, arrays } = imageOf(table);
  const reader = new ImageReader({ numbers, arrays: arrays.map((array) => array.slice()) });
  const copy = new StringTable();
  copy.readFrom(reader);
  reader.end();
  return copy;
}

const charactersOf = (table) => imageOf(table).arrays.find((array) => array instanceof Uint16Array);

test('a table has the strings that a Map has, whatever was added and removed', async () => {
  const text = fc.oneof(
    fc.string({ unit: fc.constantFrom('a', '\0', '\uffff'), maxLength: 3 }),
    fc.nat(400).map((length) => 'b'.repeat(length)),
  );
  const step = fc.oneof(
    { weight: 40, arbitrary: fc.record({ text }) },
    { weight: 30, arbitrary: fc.record({ removed: fc.nat() }) },
    { weight: 1, arbitrary: fc.constant('reopen') },
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 400, size: 'max' }), (steps) => {
      let table = new StringTable();
      const model = new Map();
      for (const step of steps) {
        if (step === 'reopen') {
          table = reopened(table);
          continue;
        }
        const text = step.text ?? [...model.keys()][step.removed % model.size] ?? '';
        expect(table.find(7, text)).toBe(model.get(text));
        if (model.has(text)) {
          table.remove(model.get(text));
          model.delete(text);
        } else model.set(text, table.add(7, text));
      }
      expect([...model.values()].map((number) => table.text(number))).toEqual([...model.keys()]);
      expect([...model.keys()].map((text) => table.find(7, text))).toEqual([...model.values()]);
    }),
    { numRuns: cases(100) },
  );
});

test('replacing strings moves none of the others, also in a table from an image', () => {
  const textOf = (at, round) => `${at}:${round}`.padEnd(10 + (at % 5), '-');
  let table = new StringTable();
  const numbers = Array.from({ length: 10_000 }, (_, at) => table.add(0, textOf(at, 0)));
  const { length } = charactersOf(table);
  expect(length).toBeGreaterThan(0x1_0000);
  for (let round = 1; round <= 6; round++) {
    for (const number of numbers.slice(100)) table.remove(number);
    table = reopened(table);
    const characters = charactersOf(table);
    for (let at = 100; at < numbers.length; at++) numbers[at] = table.add(0, textOf(at, round));
    expect(charactersOf(table) === characters).toBe(true);
  }
  expect(numbers.map((number) => table.text(number))).toEqual(numbers.map((_, at) => textOf(at, at < 100 ? 0 : 6)));
});

test('gaps that no string fits are closed, and keep no character meanwhile', () => {
  const table = new StringTable();
  const kept = table.add(0, 'kept');
  for (let length = 1; length <= 500; length++) table.remove(table.add(0, '\uffff'.repeat(length)));
  expect(charactersOf(table).length).toBeLessThan(4_000);
  expect(charactersOf(table).includes(0xffff)).toBe(false);
  expect(table.text(kept)).toBe('kept');
});
