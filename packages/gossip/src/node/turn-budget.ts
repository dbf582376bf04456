import type { HostParts } from '@engram/kernel/internal/node';

/** About one push of small records. */
const turnBytesMax = 8_000;

/** Spreads received messages over turns of the event loop. Senders wait for their response, which bounds the queue. */
export class TurnBudget {
  readonly #host: HostParts;
  #spent = 0;
  #last: Promise<void> = Promise.resolve();

  constructor(host: HostParts) {
    this.#host = host;
  }

  /** Resolves, in the order of the calls, in a turn with room for the message. A larger one gets a turn of its own. */
  admit(bytes: number): Promise<void> {
    return (this.#last = this.#last.then(async () => {
      while (this.#spent > 0 && this.#spent + bytes > turnBytesMax) await this.#host.nextTurn();
      if (this.#spent === 0) this.#host.clock.soon(() => (this.#spent = 0));
      this.#spent += bytes;
    }));
  }
}
