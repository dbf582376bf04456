import { expect, test } from 'vitest';
import { fuzzCalls } from './fuzz-calls.js';
import { fuzzCore, fuzzPlain, fuzzSealed, total } from './fuzz-trial.js';

/** The command in `fuzz.ts` runs the same trials with any number of datagrams. */
const count = 20_000;
const seed = '1';

test.each([
  ['without keys', fuzzPlain],
  ['with keys', fuzzSealed],
] as const)(
  'malformed datagrams %s are each counted by reason, change nothing and do not disturb the neighbours',
  async (_what, trial) => {
    const report = await trial({ seed, count });
    expect(report.changes).toBe(0);
    expect(report.acked).toBeGreaterThan(0);
    expect(total(report.rejected)).toBe(report.hostile);
  },
);

test('a core that believes invented claims stays within its limits', () => {
  const report = fuzzCore({ seed, count });
  expect(report.membersMost).toBeLessThanOrEqual(500);
  expect(report.broadcastsMost).toBeLessThanOrEqual(256);
  expect(report.accepted).toBeGreaterThan(1_000);
  expect(report.rejected).toBeGreaterThan(1_000);
});

test('damaged and misplaced frames on kept connections break no limit and leave nothing behind', () => {
  const report = fuzzCalls({ seed, count: count / 2 });
  expect(Math.min(report.rejected, report.answered, report.handled)).toBeGreaterThan(20);
});
