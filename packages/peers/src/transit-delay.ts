/** How much faster one monotonic clock may run than another. */
const driftMax = 0.002;

/** Part of the protocol: no field of an error marks this refusal, so a sender recognises it by its exact text. */
export const tooLateMessage = 'The request reached the other node after its deadline, and was not processed.';

/**
 * Tells how long a frame was held up on its way, as by a stalled link or a paused receiver. The two ends need no common time: a
 * frame is compared with the fastest one of its stream. So the result is a lower bound.
 */
export class TransitDelay {
  /** The least difference between the time of arrival and the time of sending. */
  #offsetMs: number;
  #atMs: number;

  /** @param nowMs When the stream was accepted. The sender counts from an earlier moment. */
  constructor(nowMs: number) {
    this.#offsetMs = this.#atMs = nowMs;
  }

  of(sentAtMs: number, nowMs: number): number {
    this.#offsetMs = Math.min(this.#offsetMs + driftMax * (nowMs - this.#atMs), nowMs - sentAtMs);
    this.#atMs = nowMs;
    return nowMs - sentAtMs - this.#offsetMs;
  }
}
