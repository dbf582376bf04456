import { getCiphers } from 'node:tls';
import { expect, test } from 'vitest';
import { hasPskSuite } from './psk-tls.js';

test.each([
  [undefined, true],
  ['1.4.5', false],
  ['1.5.0', true],
  ['1.10.0', true],
  ['2.0.0', true],
])('a listed suite counts under the Bun version %s: %s', (bun, expected) =>
  expect([hasPskSuite(getCiphers(), bun), hasPskSuite([], bun)]).toEqual([expected, false]),
);
