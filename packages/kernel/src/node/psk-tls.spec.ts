import { expect, test } from 'vitest';
import { pskWarning } from './psk-tls.js';

test.each([
  [undefined, true],
  ['1.4.5', false],
  ['1.5.0', true],
  ['1.10.0', true],
  ['2.0.0', true],
])('keys need no warning under the Bun version %s: %s', (bun, expected) =>
  expect(pskWarning(bun) === undefined).toBe(expected),
);
