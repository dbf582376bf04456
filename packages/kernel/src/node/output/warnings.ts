/** How a library prints by default. Node.js ends a process whose standard error cannot be written, even after `console.warn`. */
import { waitingBytesMax } from './log-output.js';

/** A process may have several copies of this module. */
const ignoresErrors = Symbol.for('engram.ignores-errors');

/** From this call on, a full disk or a closed pipe behind standard error loses text instead of ending the process. */
export function ignoreErrorsOfStderr(): void {
  if (ignoresErrors in process.stderr) return;
  Reflect.set(process.stderr, ignoresErrors, true);
  process.stderr.on('error', () => undefined);
}

/** `process.emitWarning`, which cannot end the process. */
export function emitWarning(...warning: [message: string, options?: NodeJS.EmitWarningOptions]): void {
  ignoreErrorsOfStderr();
  process.emitWarning(...warning);
}

/** Calls a function that writes to standard error, unless too much waits for a stalled reader. */
export function printOrDrop(print: () => unknown): void {
  ignoreErrorsOfStderr();
  if (process.stderr.writableLength < waitingBytesMax) print();
}
