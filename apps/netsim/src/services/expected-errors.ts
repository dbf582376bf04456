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
export class ExpectedErrors {
  /** A request fails with `internal` whatever its handler has thrown, and keeps only the start of the message. */
  readonly #ofHandlers = new Set<string>();

  has(error: unknown): error is EngramError {
    if (!(error instanceof EngramError)) return false;
    const thrown = /^the handler of \S+ failed: (.*)/s.exec(error.message)?.[1];
    if (error.code === 'internal' && thrown !== undefined) return this.#ofHandlers.has(startOf(thrown));
    return error.retryable || codesOfFaults.includes(error.code);
  }

  handlerThrew(error: unknown): void {
    if (this.has(error)) this.#ofHandlers.add(startOf(error.message));
  }
}

const startOf = (message: string): string => message.slice(0, 500);
