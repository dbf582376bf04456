import type { Clock, TimerClock } from './driver.js';
import { nextStep, plusMs } from './time.js';

/** The time of this clock in milliseconds, for arithmetic with durations. */
export function nowMs(clock: Clock): number {
  return clock.now() / 1_000;
}

/** Calls `run` once, `ms` milliseconds from now. Returns a function that cancels the call. */
export function after(clock: TimerClock, ms: number, run: () => void): () => void {
  return clock.schedule(plusMs(clock.now(), Math.min(Math.max(0, ms), longestMs)), run);
}

/** Calls `run` every `ms` milliseconds, the first time after `ms`. Returns a function that stops the calls. */
export function every(clock: Clock, ms: number, run: () => void): () => void {
  let cancel = (): void => undefined;
  const next = (): void => {
    cancel = after(clock, ms, () => {
      // The next call is scheduled first, so that `run` can cancel it.
      next();
      run();
    });
  };
  next();
  return () => cancel();
}

/**
 * Like `every`, but everybody with the same `ms` is called at the same moments, which wakes the process only once. The
 * first call comes within `ms`.
 */
export function inStep(clock: Clock, ms: number, run: () => void): () => void {
  let cancel = (): void => undefined;
  const next = (): void => {
    cancel = clock.schedule(nextStep(clock.now(), ms), () => {
      next();
      run();
    });
  };
  next();
  return () => cancel();
}

/** About 30 years. It stands for any longer wait, such as `Infinity`, which an instant cannot hold. */
const longestMs = 1e12;
