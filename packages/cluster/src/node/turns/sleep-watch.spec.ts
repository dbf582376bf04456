import { instant, type Clock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { SleepWatch } from './sleep-watch.js';

test('a suspended machine is detected once; a slow machine and a corrected clock are not', () => {
  let [monotonicMs, wallMs] = [5_000, 1_000_000];
  const clock: Clock = {
    now: () => instant(monotonicMs * 1_000),
    schedule: () => () => undefined,
    soon: () => undefined,
  };
  const watch = new SleepWatch(clock, () => wallMs);
  const after = (runMs: number, dayMs: number): boolean => {
    monotonicMs += runMs;
    wallMs += dayMs;
    return watch.hasSlept();
  };
  expect([after(60_000, 60_000), after(100, 600), after(100, -5_000)]).toEqual([false, false, false]);
  expect([after(10, 3_000), after(10, 10)]).toEqual([true, false]);
});
