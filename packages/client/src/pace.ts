/** Retries after refusals for overload that are allowed in a row. Each success earns a fifth of one back. */
const retriesMax = 32;

/** A request that takes longer is slow. */
export const slowMsOf = (timeoutMs: number): number => Math.min(1_000, timeoutMs / 4);

/** Keeps a client from adding to an overload: it judges which calls are worth sending, and which refusals are worth a retry. */
export class Pace {
  /** Of the latest successful requests. */
  latencyMs = 0;
  /** For how long requests have gone on succeeding since the latest call. */
  workedOffMs = 0;
  #retries = retriesMax;
  #calledAt = 0;

  /** Notes a new call, and returns the time. */
  begin(): number {
    this.workedOffMs = 0;
    return (this.#calledAt = performance.now());
  }

  succeeded(tookMs: number): void {
    this.workedOffMs = performance.now() - this.#calledAt;
    this.latencyMs += (tookMs - this.latencyMs) / 8;
    this.#retries = Math.min(retriesMax, this.#retries + 0.2);
  }

  /** @param share The part of a request that is to be repeated. */
  mayRetry(share = 1): boolean {
    if (this.#retries < share) return false;
    this.#retries -= share;
    return true;
  }

  /** Whether a call has waited too long to finish. One that might just finish makes way for newer calls, if there are any. */
  isTooLate(beganAt: number, timeoutMs: number): boolean {
    const neededMs = 1.25 * this.latencyMs + Math.min(slowMsOf(timeoutMs), Math.max(0, this.#calledAt - beganAt));
    return performance.now() - beganAt > Math.max(timeoutMs / 2, timeoutMs - neededMs);
  }
}
