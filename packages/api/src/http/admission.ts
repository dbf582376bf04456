import { EngramError } from '@engram/kernel';

/** How long a refused client should wait. Enough for a few group commits, and short enough that a client will wait. */
const RETRY_AFTER_MS = 1_000;

/** Smaller answers fit into the buffers of the operating system and are not counted. */
export const largeAnswerBytes = 65_536;

/**
 * Limits the work in progress: stores by their number, and all requests with a body by their bytes, over every
 * protocol. Overload is refused early instead of queued. A refused client can decide when to retry, while a client
 * in a growing queue times out and sends its request again.
 */
export class Admission {
  readonly #storesMax: number;
  readonly #bytesMax: number;
  #stores = 0;
  #bytes = 0;

  constructor(storesMax: number, bytesMax: number) {
    this.#storesMax = storesMax;
    this.#bytesMax = bytesMax;
  }

  get stores(): number {
    return this.#stores;
  }

  /**
   * Counts a request and returns the function that releases it. That function must be called exactly once.
   *
   * @throws EngramError `overloaded`; the request was not counted.
   */
  enter(bytes: number, kind: 'store' | 'other'): () => void {
    const stores = kind === 'store' ? 1 : 0;
    if (this.#stores + stores > this.#storesMax) throw overloaded(`${this.#stores} stores are in flight`);
    if (this.#bytes + bytes > this.#bytesMax) throw overloaded(`requests of ${this.#bytes} bytes are in flight`);
    this.#stores += stores;
    this.#bytes += bytes;
    return () => {
      this.#stores -= stores;
      this.#bytes -= bytes;
    };
  }
}

function overloaded(what: string): EngramError {
  return new EngramError('overloaded', `${what}, which is the limit of this node; the request was not processed`, {
    details: { retryAfterMs: RETRY_AFTER_MS },
  });
}
