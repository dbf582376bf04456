/** What our own packages need from the machine, and to behave inside another program. It may change in any release. */

export { addressOption } from './address-option.js';
export { inContextOfCaller, methodsInContextOfCaller } from './async-context.js';
export {
  findKey,
  generateKey,
  keyIdBytes,
  Keyring,
  keyringOf,
  usedKey,
  type KeyId,
  type KeyMaterial,
  type RingKey,
} from './keyring.js';
export { hasPskSuite, pskSuite, pskWarning } from './psk-tls.js';
export { printable, printableIfText } from './printable.js';
export { jsonSafe } from '../json-safe.js';
export { lengthenShortTurns, LongWork, nextTurn, turnForShortWork } from './long-work.js';
export { checkSignal, onAbort, signalOf } from './caller-signal.js';
export { droppedLinesMessage, LogOutput, processLogOutput, stopBlocking } from './output/log-output.js';
export { ResultOutput } from './output/result-output.js';
export { emitWarning, ignoreErrorsOfStderr, printOrDrop } from './output/warnings.js';
export { warnOnce } from './warn-once.js';
export { requireInstalled, resolveInstalled, withGlobalRequire } from './installed.js';
export { createHost, partsOf, resolveHost, type HostParts } from './service-host.js';
export { setSimulatedCaller } from './simulated-caller.js';
export type { AppendedFile, MapDisk } from './map-disk.js';
export { withAnySignal } from './any-signal.js';
export { isOutOfMemory, outOfMemory } from './system/out-of-memory.js';
export { diskSpace, type DiskSpace } from './system/disk-space.js';
export { descriptorsHint, isBrokenPipe, isDiskFull, isOutOfDescriptors } from './system/error-codes.js';
export {
  fileIdentity,
  isOpenToOthers,
  makeDirectoryDurably,
  removePath,
  replaceFile,
  replaceFileSync,
  retryWhileBusy,
  syncDirectory,
  syncFile,
  syncName,
} from './system/files.js';
export {
  guardOf,
  guardOfDirectory,
  lockedFileAt,
  lossOf,
  lostDirectoryError,
  type DirectoryGuard,
  type LockedFile,
} from './system/directory-guard.js';
export { guardedFiles } from './system/guarded-files.js';
export { guardOfLock, holderOf, lockFileName, lockForWriting, withGuard, type Unlock } from './system/writer-lock.js';
export { ipv6Zone, multicastBindAddress } from './system/network.js';
export { isProcessRunning, stopSignals, type StopSignal } from './system/processes.js';
export { expandHome } from './system/paths.js';
export { localShell, quoteCommand, type Shell } from './system/shell.js';
export { CloseStack } from './close-stack.js';
export { Emitter } from './emitter.js';
export { atFixedRate } from './fixed-rate.js';
export { framed, framePrefixBytes, FrameReader } from './frame-reader.js';
export { LineSplitter, type Line } from './line-splitter.js';
export { backgroundClock, systemRandom, wallClockMs } from './system-clock.js';
export { unlessAborted } from './unless-aborted.js';
export { within } from './within.js';
