/**
 * Lifeguard's local health multiplier: how likely it is that this node itself is slow. 0 is healthy. The score grows
 * when relays send no nack, when this node has to refute, and when its event loop stalls. Each successful probe
 * lowers it.
 *
 * Period and timeout are multiplied by score + 1, as in the paper. HashiCorp's memberlist stretches only the period.
 */
export class LocalHealth {
  readonly #scoreMax: number;
  #score = 0;

  constructor(scoreMax: number) {
    this.#scoreMax = scoreMax;
  }

  get score(): number {
    return this.#score;
  }

  /** Returns true if the score changed. */
  adjust(by: number): boolean {
    const before = this.#score;
    this.#score = Math.min(this.#scoreMax, Math.max(0, before + by));
    return this.#score !== before;
  }

  stretch(ms: number): number {
    return ms * (this.#score + 1);
  }
}

/** A stall adds one for each probe timeout that it spans, up to four. Every probe in flight is worthless by then. */
export function stallWeight(stalledMs: number, timeoutMs: number): number {
  return Math.min(4, Math.max(1, Math.ceil(stalledMs / timeoutMs)));
}
