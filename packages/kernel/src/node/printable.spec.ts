import { deepStrictEqual } from 'node:assert';
import { expect, test } from 'vitest';
import { printable } from './printable.js';

test('printable bytes take the encodings of a Buffer, also as a view of a larger array', () => {
  expect(printable(Uint8Array.of(0, 104, 105).subarray(1)).toString('hex')).toBe('6869');
});

test('printable bytes equal a plain array', () => {
  expect(() => deepStrictEqual(printable(Uint8Array.of(1)), Uint8Array.of(1))).not.toThrow();
});
