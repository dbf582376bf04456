/**
 * The parts of the kernel that use the machine: its monotonic clock, wall clock, entropy and event loop.
 *
 * @packageDocumentation
 */

export { backgroundClock, systemClock, systemRandom, wallClockMs } from './system-clock.js';
export { abortAfter } from './abort-after.js';
export { unlessAborted } from './unless-aborted.js';
export { sleep } from './sleep.js';
export { runAsync } from './run-async.js';
export { LongWork, nextTurn, turnForShortWork } from './long-work.js';
export { atFixedRate } from './fixed-rate.js';
