import { EngramError } from '@engram/kernel';
import { isError } from '@engram/kernel/internal/realms';

export const messageOf = (error: unknown): string => (isError(error) ? error.message : String(error));

export const closedError = (): EngramError =>
  new EngramError('shutting_down', 'the log is closed', { hint: 'Open it again with openLog.' });

export const damagedLog = (message: string, cause?: EngramError): EngramError =>
  new EngramError('log_damaged', message, {
    hint: 'Move the directory away: a replica then catches up from the others. A log without replicas needs its backup.',
    ...(cause && { cause, details: cause.details }),
  });

/** The write-ahead log recommends a salvage, which would leave a replica with holes. */
export function withOwnHint(error: unknown): unknown {
  return error instanceof EngramError && error.code === 'log_damaged' ? damagedLog(error.message, error) : error;
}
