import { after, describeValue, EngramError, OptionsError, type Clock } from '@engram/kernel';

/** How long a call may take, and how its errors describe it. */
export interface CallTerms {
  readonly timeoutMs: number;
  /** What did not happen in time, as a sentence. */
  readonly late: string;
  /** Whether the call changes something. Its errors then say that the change may have been made. */
  readonly isWrite: boolean;
}

/** The calls of this process that its node has not answered yet. Each of them ends, whatever happens to the node. */
export class OpenCalls {
  readonly #clock: Clock;
  readonly #closed = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the result of the work. Rejects after the timeout, and when the node is closed; the work may go on. */
  settle<Result>(work: Promise<Result>, { timeoutMs, late, isWrite }: CallTerms): Promise<Result> {
    return new Promise((resolve, reject) => {
      const fail = (code: 'deadline_exceeded' | 'shutting_down', message: string): void =>
        reject(new EngramError(code, message, isWrite ? { details: { indeterminate: true } } : {}));
      const cancel = after(this.#clock, timeoutMs, () => fail('deadline_exceeded', late));
      const closed = (): void => {
        // The work may never settle, and its timer would keep the process alive.
        cancel();
        fail('shutting_down', 'This node was closed meanwhile.');
      };
      this.#closed.add(closed);
      void work.then(resolve, reject).finally(() => {
        cancel();
        this.#closed.delete(closed);
      });
    });
  }

  /** Rejects the calls that are left once the node is closed. */
  end(): void {
    for (const closed of this.#closed) closed();
  }
}

/** @throws OptionsError unless the timeout is a positive number */
export function checkTimeout(timeoutMs: unknown): void {
  if (!(typeof timeoutMs === 'number' && timeoutMs > 0))
    throw new OptionsError('timeoutMs', `must be a positive number, not ${describeValue(timeoutMs)}`);
}
