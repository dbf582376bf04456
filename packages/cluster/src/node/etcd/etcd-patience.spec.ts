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

test.each([550, 600, 800])('a lease of 2 s outlasts a sudden slowdown to %i ms', async (tookMs) => {
  const patience = new EtcdPatience();
  const ends = [];
  let [nowMs, leasedUntilMs] = [0, 1_700];
  const call = (limitMs) =>
    new Promise((resolve, reject) =>
      ends.push([nowMs + Math.min(tookMs, limitMs), tookMs < limitMs ? resolve : reject]),
    );
  for (; nowMs < 6_000; nowMs += 50) {
    for (const [atMs, end] of ends) if (atMs <= nowMs) end();
    await new Promise(setImmediate);
    expect(leasedUntilMs).toBeGreaterThan(nowMs);
    const untilMs = nowMs + 2_000;
    if (nowMs % 300 === 0) patience.read(call, () => nowMs).then(() => (leasedUntilMs = untilMs), String);
  }
});
