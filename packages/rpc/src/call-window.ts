import { EngramError } from '@engram/kernel';

/** The streams that a node allows on one connection. */
const callsMax = 128;
const callsLeast = 16;

interface Waiting {
  readonly beganMs: number;
  readonly deadlineMs: number;
  end(maySend: boolean): void;
}

/**
 * Bounds the calls in flight; the others wait here in order. HTTP/2 would queue them too, but it sends even those whose time is nearly
 * over. Under overload none would then finish, and the node would close the connection for the flood of cancellations.
 */
export class CallWindow {
  readonly #waiting = new Set<Waiting>();
  /** Kept, because a new iterator would walk over all deleted entries. */
  readonly #inOrder = this.#waiting.values();
  /** Shrinks with each refusal for overload, which costs a node almost as much as a response. */
  #size = callsMax;
  #inFlight = 0;
  #latencyMs = 0;
  #calledMs = 0;
  #onIdle: (() => void) | undefined;

  /** Rejects with `deadline_exceeded`, without calling `send`, if the call has waited too long to finish. */
  run<Result>(deadlineMs: number, send: () => Promise<Result>): Promise<Result> {
    const beganMs = (this.#calledMs = performance.now());
    if (this.#inFlight < this.#size) return this.#send(send);
    return new Promise((resolve, reject) => {
      const end = (maySend: boolean): void => {
        clearTimeout(timer);
        this.#waiting.delete(call);
        if (maySend) resolve(this.#send(send));
        else reject(notSent(deadlineMs));
      };
      const call = { beganMs, deadlineMs, end };
      const timer = setTimeout(end, Math.min(deadlineMs, 2 ** 31 - 1), false);
      this.#waiting.add(call);
    });
  }

  /** Acts at once if no call waits, and otherwise when all have ended. */
  afterWaiting(act: () => void): void {
    if (this.#waiting.size === 0) act();
    else this.#onIdle = act;
  }

  async #send<Result>(send: () => Promise<Result>): Promise<Result> {
    const sentMs = performance.now();
    this.#inFlight += 1;
    try {
      const result = await send();
      this.#latencyMs += (performance.now() - sentMs - this.#latencyMs) / 16;
      this.#size = Math.min(callsMax, this.#size + 1 / 16);
      return result;
    } catch (error) {
      if ((error as EngramError).code === 'overloaded') this.#size = Math.max(callsLeast, this.#size - 1);
      throw error;
    } finally {
      this.#inFlight -= 1;
      while (this.#waiting.size > 0 && this.#inFlight < this.#size) {
        const next = this.#inOrder.next().value!;
        next.end(this.#canFinish(next));
      }
      if (this.#inFlight === 0) this.#onIdle?.();
    }
  }

  /** A call that might just finish makes way for newer ones, if there are any. */
  #canFinish({ beganMs, deadlineMs }: Waiting): boolean {
    const neededMs = 1.5 * this.#latencyMs + Math.min(deadlineMs / 3, this.#calledMs - beganMs);
    return performance.now() - beganMs < Math.max(deadlineMs / 4, deadlineMs - neededMs);
  }
}

function notSent(deadlineMs: number): EngramError {
  return new EngramError(
    'deadline_exceeded',
    `The call was not sent: behind earlier ones, it could not finish within ${deadlineMs} ms.`,
    { hint: 'Make fewer calls at once, store with `storeStream`, or increase `deadlineMs`.' },
  );
}
