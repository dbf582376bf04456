import { onAbort } from './caller-signal.js';

/**
 * Settles like `work`, or rejects as soon as the signal is aborted. The work itself goes on.
 *
 * @param why Makes what it rejects with then. @default the reason of the signal
 */
export function unlessAborted<Result>(
  work: Promise<Result>,
  signal: AbortSignal | null | undefined,
  why?: () => Error,
): Promise<Result> {
  if (!signal) return work;
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(why ? why() : signal.reason);
    if (signal.aborted) abort();
    work.then(resolve, reject).finally(onAbort(signal, abort));
  });
}
