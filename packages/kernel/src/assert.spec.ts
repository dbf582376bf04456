import { expect, test } from 'vitest';
import { assert, unreachable } from './assert.js';

test('a true condition passes', () => {
  expect(() => assert(1 < 2, 'acked never passes shipped')).not.toThrow();
});

test('a broken invariant throws with its message and details', () => {
  expect(() => assert(2 < 1, 'acked never passes shipped', { acked: 2, shipped: 1 })).toThrow(
    expect.objectContaining({
      code: 'assertion_failed',
      message: 'acked never passes shipped',
      details: { acked: 2, shipped: 1 },
    }),
  );
});

test('unreachable throws with a description of the unhandled value', () => {
  expect(() => unreachable({ kind: 'pong' } as never)).toThrow(
    expect.objectContaining({ code: 'assertion_failed', message: 'no case handles an object of kind "pong"' }),
  );
});
