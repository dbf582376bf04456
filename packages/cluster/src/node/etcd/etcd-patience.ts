/** How long one member of etcd may take for a read. The next one is asked then, while the lease of the node still runs. */
const shortestMs = 500;
/** A read that takes longer leaves too little of the lease that it renews. */
const longestMs = 1_500;
/** An election in etcd is over sooner. Until then, short patience finds a member that answers. */
const electionMs = 2_000;
/** What is left of the patience after a quick answer. */
const fading = 0.97;

/** Adapts the time limit of requests to how long etcd takes. All times are milliseconds of one monotonic clock. */
export class EtcdPatience {
  #ms = shortestMs;
  #failingSinceMs: number | undefined;
  #openReads = 0;
  #hasPatientRead = false;

  /**
   * Runs a read with its time limit. While earlier reads are open, one at a time waits for as long as its response can renew
   * the lease. So the others look for a quicker member, and an etcd that is slow on all members costs no lease.
   */
  async read<Result>(call: (timeoutMs: number) => Promise<Result>, nowMs: () => number): Promise<Result> {
    if (this.#openReads > 0 && !this.#hasPatientRead) {
      this.#hasPatientRead = true;
      return call(longestMs).finally(() => (this.#hasPatientRead = false));
    }
    const beganMs = nowMs();
    this.#openReads += 1;
    try {
      const result = await call(this.readMs);
      this.answered(nowMs() - beganMs);
      return result;
    } catch (error) {
      this.failed(nowMs());
      throw error;
    } finally {
      this.#openReads -= 1;
    }
  }

  /** For a read on one member. */
  get readMs(): number {
    return Math.ceil(this.#ms);
  }

  /** For a write, which a majority of the members has to sync to disk. */
  get writeMs(): number {
    return this.readMs + 1_000;
  }

  answered(tookMs: number): void {
    this.#failingSinceMs = undefined;
    // A longer time includes the wait for a member that hangs, and says nothing about the one that answered.
    if (tookMs < this.#ms) this.#ms = Math.min(longestMs, Math.max(shortestMs, 2 * tookMs, fading * this.#ms));
  }

  failed(nowMs: number): void {
    this.#failingSinceMs ??= nowMs;
    if (nowMs - this.#failingSinceMs >= electionMs) this.#ms = longestMs;
  }
}
