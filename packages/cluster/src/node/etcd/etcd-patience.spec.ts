import { expect, test } from 'vitest';
import { EtcdPatience } from './etcd-patience.js';

/** Reads three times a second from an etcd that takes this long. Returns how many reads got no answer. */
function failuresOf(patience: EtcdPatience, tookMs: number, seconds = 30): number {
  let failures = 0;
  for (let read = 0; read < 3 * seconds; read++) {
    if (tookMs < patience.readMs) patience.answered(tookMs);
    else {
      patience.failed(read * 334);
      failures += 1;
    }
  }
  return failures;
}

test('an etcd that is suddenly slow is waited for after two seconds, and only as long as it is slow', () => {
  const patience = new EtcdPatience();
  expect(failuresOf(patience, 600)).toBe(7);
  expect(failuresOf(patience, 5)).toBe(0);
  expect(patience.readMs).toBe(500);
});

test('an etcd that becomes slower step by step costs no read', () => {
  const patience = new EtcdPatience();
  expect([200, 350, 600, 1_100].map((tookMs) => failuresOf(patience, tookMs))).toEqual([0, 0, 0, 0]);
});

test('a member that hangs, or an election, does not make the next member be asked later', () => {
  const patience = new EtcdPatience();
  patience.answered(505);
  failuresOf(patience, Infinity, 2);
  expect(patience.readMs).toBe(500);
});
