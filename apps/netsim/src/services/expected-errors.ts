import { EngramError } from '@engram/kernel';

/** Not all of them are retryable. A process that has just restarted has no handlers yet. */
const codesOfFaults: readonly string[] = [
  'deadline_exceeded',
  'disk_full',
  'log_failed',
  'shutting_down',
  'route_not_found',
];

/** Tells the errors that a fault explains from those that fail a run. */
export function isExpected(error: unknown): error is EngramError {
  if (!(error instanceof EngramError)) return false;
  // A swim node with the option names of 0.6.0 wraps the error of a handler.
  if (error.code === 'internal' && 'mayHaveRun' in error.details) return isExpected(error.cause);
  return error.retryable || codesOfFaults.includes(error.code);
}
