/** The places of the two numbers. */
const skippedUpTo = 0;
const running = 1;

/** Two numbers in shared memory, by which the main thread stops a worker without waiting for a turn of its event loop. */
export class JobSignals {
  readonly buffer: SharedArrayBuffer;
  readonly #numbers: Int32Array;

  constructor(buffer = new SharedArrayBuffer(8)) {
    this.buffer = buffer;
    this.#numbers = new Int32Array(buffer);
  }

  /**
   * On the worker. Each side writes its own number before it reads the other's, so the job is skipped or waited for.
   * Numbers are compared by their difference, because they wrap around.
   */
  unlessSkipped<Result>(job: number, run: () => Result): Result | undefined {
    const numbers = this.#numbers;
    Atomics.store(numbers, running, 1);
    try {
      const skipped = Atomics.load(numbers, skippedUpTo);
      if (((job - skipped) | 0) <= 0) return undefined;
      // Keeps the difference small. It fails if the main thread has written meanwhile, which then waits.
      Atomics.compareExchange(numbers, skippedUpTo, skipped, job);
      return run();
    } finally {
      Atomics.store(numbers, running, 0);
      Atomics.notify(numbers, running);
    }
  }

  /** On the main thread. Returns false if a job is still running after `waitMs`. */
  skipUpTo(job: number, waitMs: number): boolean {
    Atomics.store(this.#numbers, skippedUpTo, job);
    return Atomics.wait(this.#numbers, running, 1, waitMs) !== 'timed-out';
  }
}
