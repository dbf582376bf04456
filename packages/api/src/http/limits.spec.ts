import { expect, test } from 'vitest';
import { Admission } from './admission.js';
import { resolveHttpLimits } from './limits.js';

test('limits have defaults, and each can be set alone', () => {
  expect(resolveHttpLimits({ connectionsMax: 7 })).toEqual({ ...resolveHttpLimits(), connectionsMax: 7 });
});

test.each([
  [{ bodyBytesMax: 0 }, /bodyBytesMax must be a whole number/],
  [{ lineBytesMax: 1.5 }, /lineBytesMax must be a whole number/],
  [{ requestBytesInFlightMax: 1_000 }, /requestBytesInFlightMax must hold at least one body/],
  [{ requestTimeoutMs: 10 }, /requestTimeoutMs must not be shorter than headersTimeoutMs/],
])('%j is refused', (limits, complaint) => {
  expect(() => resolveHttpLimits(limits)).toThrow(complaint);
});

test('stores are admitted up to the limit, and one more for each that finishes', () => {
  const admission = new Admission(2, 1_000);
  const leave = admission.enter(0, 'store');
  admission.enter(0, 'store');
  expect(() => admission.enter(0, 'store')).toThrow(/2 stores are in flight/);
  admission.enter(0, 'other');
  leave();
  expect(admission.stores).toBe(1);
  admission.enter(0, 'store');
});

test('bytes are limited for every kind of request, and a refused request does not count', () => {
  const admission = new Admission(10, 1_000);
  const leave = admission.enter(900, 'other');
  expect(() => admission.enter(101, 'store')).toThrow(
    expect.objectContaining({ code: 'overloaded', retryable: true, details: { retryAfterMs: 1_000 } }) as Error,
  );
  expect(admission.stores).toBe(0);
  admission.enter(100, 'store');
  leave();
  admission.enter(900, 'other');
});
