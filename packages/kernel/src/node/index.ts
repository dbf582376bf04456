/**
 * The parts of the kernel that use the machine: its clocks, entropy and event loop.
 *
 * @packageDocumentation
 */

export { backgroundClock, systemClock, systemRandom, wallClockMs } from './system-clock.js';
export { systemHost, type ServiceHost } from './service-host.js';
export { abortAfter } from './abort-after.js';
export { unlessAborted } from './unless-aborted.js';
export { CloseStack, type Closable } from './close-stack.js';
export { sleep } from './sleep.js';
export { within } from './within.js';
export { LineSplitter, type Line } from './line-splitter.js';
export { runAsync } from './run-async.js';
export { LongWork, nextTurn, turnForShortWork } from './long-work.js';
export { atFixedRate } from './fixed-rate.js';

// Releases have exported these. Our own packages import them from `internal.ts`.
export {
  /** @deprecated Only Engram's own packages need it. */
  isOutOfMemory,
  /** @deprecated Only Engram's own packages need it. */
  outOfMemory,
} from './system/out-of-memory.js';
export {
  /** @deprecated Only Engram's own packages need it. */
  isBrokenPipe,
  /** @deprecated Only Engram's own packages need it. */
  isDiskFull,
} from './system/error-codes.js';
export {
  /** @deprecated Only Engram's own packages need it. */
  fileIdentity,
  /** @deprecated Only Engram's own packages need it. */
  isOpenToOthers,
  /** @deprecated Only Engram's own packages need it. */
  removePath,
  /** @deprecated Only Engram's own packages need it. */
  replaceFile,
  /** @deprecated Only Engram's own packages need it. */
  replaceFileSync,
  /** @deprecated Only Engram's own packages need it. */
  retryWhileBusy,
  /** @deprecated Only Engram's own packages need it. */
  syncDirectory,
} from './system/files.js';
export {
  /** @deprecated Only Engram's own packages need it. */
  openLocked,
} from './system/lock.js';
export {
  /** @deprecated Only Engram's own packages need it. */
  ipv6Zone,
  /** @deprecated Only Engram's own packages need it. */
  multicastBindAddress,
} from './system/network.js';
export {
  /** @deprecated Only Engram's own packages need it. */
  isProcessRunning,
  /** @deprecated Only Engram's own packages need it. */
  stopSignals,
  /** @deprecated Only Engram's own packages need it. */
  type StopSignal,
} from './system/processes.js';
export {
  /** @deprecated Only Engram's own packages need it. */
  expandHome,
} from './system/paths.js';
export {
  /** @deprecated Only Engram's own packages need it. */
  localShell,
  /** @deprecated Only Engram's own packages need it. */
  quoteCommand,
  /** @deprecated Only Engram's own packages need it. */
  type Shell,
} from './system/shell.js';
