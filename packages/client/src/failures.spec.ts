import { expect, test } from 'vitest';
import { mayHaveArrived } from './failures.js';

test.each([
  [{}, true],
  [{ cause: { cause: { code: 'ECONNRESET' } } }, true],
  [{ cause: { cause: { code: 'ECONNREFUSED' } } }, false],
  [{ cause: { cause: { code: 'ENOTFOUND' } } }, false],
  [{ cause: undefined }, false],
  [{ retryable: false }, false],
  [{ code: 'overloaded' }, false],
  [{ code: 'overloaded', details: { indeterminate: true } }, true],
])('a write that failed with %o may have arrived: %s', (fields, expected) => {
  expect(mayHaveArrived({ code: 'unavailable', cause: {}, details: {}, retryable: true, ...fields })).toBe(expected);
});
