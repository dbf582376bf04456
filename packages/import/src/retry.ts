import { EngramError, errorCodes, type ErrorCode } from '@engram/kernel';
import pRetry from 'p-retry';
import type { Terminal } from '@engram/terminal';
import type { WireError } from '@engram/contract/client/api-client';

const pauseMsMax = 5_000;
const askedMsMax = 10_000;

/**
 * Repeats `attempt` after a retryable error, with growing pauses. A delay that the node asks for is added to the pause.
 *
 * @param retries With the default, the pauses take about half a minute.
 */
export function withRetries<T>(cli: Terminal, attempt: () => Promise<T>, retries = 10): Promise<T> {
  return pRetry(attempt, {
    retries,
    minTimeout: cli.firstRetryMs ?? 200,
    maxTimeout: pauseMsMax,
    randomize: true,
    signal: cli.interrupted,
    shouldRetry: async ({ error }) => {
      if (!(error instanceof EngramError && error.retryable)) return false;
      const askedMs = error.details['retryAfterMs'];
      if (typeof askedMs === 'number') await cli.pause(Math.min(askedMs, askedMsMax), cli.interrupted);
      return true;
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
