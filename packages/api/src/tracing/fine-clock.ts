/**
 * Milliseconds since 1970, with fractions: `Date.now()` has none, and steps of a write take less than a millisecond. Never runs
 * back, except when the clock of the machine is set.
 */
export class FineClock {
  #offset = performance.timeOrigin;

  now(): number {
    const fine = performance.now() + this.#offset;
    const apart = Date.now() - fine;
    // The monotonic clock drifts, and stands still while some machines sleep.
    if (Math.abs(apart) < 20) return fine;
    this.#offset += apart;
    return fine + apart;
  }
}
