/**
 * The parts of the kernel that use the machine: its clocks, entropy and event loop.
 *
 * @packageDocumentation
 */

export { systemClock } from './system-clock.js';
export { systemHost, type ServiceHost } from './service-host.js';
export type { Listenable } from './listenable.js';
export { runAsync } from './run-async.js';
export { abortAfter } from './abort-after.js';
export { sleep } from './sleep.js';
