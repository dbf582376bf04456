import type { Address } from './member.js';
import type { FailedContact, RefusalCode, RequestId } from '../messages.js';
import type { SwimContext } from '../swim-context.js';

interface Attempt {
  readonly request: RequestId;
  readonly waiting: Set<Address>;
  readonly contacted: Address[];
  readonly failed: FailedContact[];
  /** One of the seeds turned out to be this node. */
  isSeed: boolean;
}

/** The joins in progress: which seeds were asked, and the result of each. Joins that ask the same seed share one full sync. */
export class Joining {
  readonly #context: SwimContext;
  readonly #attempts = new Set<Attempt>();

  constructor(context: SwimContext) {
    this.#context = context;
  }

  get isUnderWay(): boolean {
    return this.#attempts.size > 0;
  }

  /** `contact` may report the result of a seed synchronously. */
  begin(request: RequestId, seeds: readonly Address[], contact: (seed: Address) => void): void {
    this.#attempts.add({ request, waiting: new Set(seeds), contacted: [], failed: [], isSeed: false });
    for (const seed of seeds) contact(seed);
    this.#endWhenDone();
  }

  contacted(address: Address, failure: string | undefined): void {
    for (const { waiting, contacted, failed } of this.#attempts) {
      if (!waiting.delete(address)) continue;
      if (failure === undefined) contacted.push(address);
      else failed.push({ address, reason: failure });
    }
    this.#endWhenDone();
  }

  /**
   * The seed is this node itself, under another spelling of its address. It counts neither as contacted nor as
   * failed.
   */
  isOurselves(address: Address): void {
    for (const attempt of this.#attempts) if (attempt.waiting.delete(address)) attempt.isSeed = true;
    this.#endWhenDone();
  }

  abandon(code: RefusalCode, reason: string): void {
    for (const { request } of this.#attempts) this.#context.refuse(request, code, reason);
    this.#attempts.clear();
  }

  #endWhenDone(): void {
    for (const attempt of this.#attempts) {
      const { request, waiting, contacted, failed, isSeed } = attempt;
      if (waiting.size > 0) continue;
      this.#attempts.delete(attempt);
      this.#context.emit({ kind: 'join-finished', request, contacted, failed, ...(isSeed && { isSeed }) });
    }
  }
}
