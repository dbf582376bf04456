import { EngramError, errorCodes, type ErrorCode } from '@engram/kernel';
import pRetry from 'p-retry';
import type { Cli } from '../cli.js';
import type { WireError } from '../connection/api-client.js';

/** Together with the pauses, the retries take about half a minute. */
const retries = 10;

/** Repeats `attempt` after a retryable error, until the retries are used up. */
export function withRetries<T>(cli: Cli, attempt: () => Promise<T>): Promise<T> {
  return pRetry(attempt, {
    retries,
    minTimeout: 0,
    signal: cli.interrupted,
    shouldRetry: ({ error }) => error instanceof EngramError && error.retryable,
    onFailedAttempt: async ({ error, attemptNumber, retriesLeft }) => {
      if (retriesLeft > 0 && error instanceof EngramError && error.retryable)
        await cli.pause(waitMs(error, attemptNumber), cli.interrupted);
    },
  });
}

/** Whether a request that failed may have stored something: the node says so, or it was sent and got no response of a node. */
export function mayHaveStored(error: unknown): boolean {
  if (!(error instanceof EngramError)) return false;
  const { details, cause } = error;
  if (details['indeterminate'] === true) return true;
  // A proxy has passed the request on. The errors of a node have the id of their request.
  if (details['statusCode'] === 502 || details['statusCode'] === 504) return details['requestId'] === undefined;
  return cause !== undefined && !/^(ECONNREFUSED|ENOTFOUND)$/.test((cause as NodeJS.ErrnoException).code ?? '');
}

/** The error of one line, as an error that `withRetries` repeats. */
export function retryableError({ code, message, hint, retry_after_ms }: WireError): EngramError {
  const known =
    Object.hasOwn(errorCodes, code) && errorCodes[code as ErrorCode].retryable ? (code as ErrorCode) : 'unavailable';
  return new EngramError(known, message, {
    ...(hint === undefined ? {} : { hint }),
    details: { ...(retry_after_ms === undefined ? {} : { retryAfterMs: retry_after_ms }) },
  });
}

/** Uses the delay that the node requests, but at most 10 s. Otherwise the delay doubles from about 200 ms to 5 s. */
function waitMs(error: EngramError, attempts: number): number {
  const asked = error.details['retryAfterMs'];
  if (typeof asked === 'number') return Math.min(asked, 10_000);
  return Math.min(5_000, 200 * 2 ** (attempts - 1)) * (0.75 + Math.random() / 2);
}
