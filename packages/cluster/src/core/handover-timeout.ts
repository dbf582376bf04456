import { msBetween, type Instant } from '@engram/kernel';

/** Writes are held meanwhile. A handover that is given up stops them for longer than a slow one, and is begun again. */
const usualMs = 2_000;
const longestMs = 32_000;
/** What a late answer has shown holds for so long. */
const holdsMs = 120_000;

/** The timeout of handovers. It doubles when a replica answers too late, and not when it stays silent. */
export class HandoverTimeout {
  #grown: { readonly ms: number; readonly at: Instant } | undefined;
  /** The last handover that was given up. */
  #expired: { readonly partition: number; readonly epoch: number; readonly at: Instant } | undefined;

  ms(now: Instant): number {
    return this.#grown && msBetween(this.#grown.at, now) < holdsMs ? this.#grown.ms : usualMs;
  }

  expired(partition: number, epoch: number, now: Instant): void {
    this.#expired = { partition, epoch, at: now };
  }

  /** A replica has promised an epoch. */
  answered(partition: number, epoch: number): void {
    if (this.#expired?.partition !== partition || this.#expired.epoch !== epoch) return;
    const { at } = this.#expired;
    this.#expired = undefined;
    this.#grown = { ms: Math.min(2 * this.ms(at), longestMs), at };
  }
}
