import { deepStrictEqual } from 'node:assert';
import { expect, test } from 'vitest';
import { printable } from './printable.js';

test('printable bytes take the encodings of a Buffer, also as a view of a larger array', () => {
  expect(printable(Uint8Array.of(0, 104, 105).subarray(1)).toString('hex')).toBe('6869');
});

test('printable bytes equal a plain array', () => {
  expect(() => deepStrictEqual(printable(Uint8Array.of(1)), Uint8Array.of(1))).not.toThrow();
});

test.each(['subarray', 'slice'])('the %s of printable bytes prints as text too', (method) => {
  expect(
    `${printable(Uint8Array.of(0, 104, 105, 0))
      [method](1)
      [method](0, -1)}`,
  ).toBe('hi');
});

test('a slice of printable bytes is a copy', () => {
  const bytes = printable(Uint8Array.of(1));
  bytes.slice().fill(0);
  expect(bytes[0]).toBe(1);
});
