/**
 * The parts of the kernel that use the machine: its clocks, entropy and event loop, and what differs between operating
 * systems.
 *
 * @packageDocumentation
 */

export { backgroundClock, systemClock, systemRandom, wallClockMs } from './system-clock.js';
export { withAnySignal } from './any-signal.js';
export { abortAfter } from './abort-after.js';
export { unlessAborted } from './unless-aborted.js';
export { CloseStack, type Closable } from './close-stack.js';
export { sleep } from './sleep.js';
export { within } from './within.js';
export { LineSplitter, type Line } from './line-splitter.js';
export { runAsync } from './run-async.js';
export { LongWork, nextTurn, turnForShortWork } from './long-work.js';
export { atFixedRate } from './fixed-rate.js';
export { isOutOfMemory, outOfMemory } from './system/out-of-memory.js';
export { diskSpace, type DiskSpace } from './system/disk-space.js';
export { isBrokenPipe, isDiskFull } from './system/error-codes.js';
export {
  fileIdentity,
  isOpenToOthers,
  removePath,
  replaceFile,
  replaceFileSync,
  retryWhileBusy,
  syncDirectory,
} from './system/files.js';
export { openLocked } from './system/lock.js';
export { lockFileName, lockForWriting, type Unlock } from './system/writer-lock.js';
export { ipv6Zone, multicastBindAddress } from './system/network.js';
export { isProcessRunning, stopSignals, type StopSignal } from './system/processes.js';
export { expandHome } from './system/paths.js';
export { localShell, quoteCommand, type Shell } from './system/shell.js';
