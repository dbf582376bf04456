/** Below what a stream between nodes takes, so that a burst waits here and is not refused there. */
const callsMax = 512;
const bytesMax = 4 * 1024 * 1024;

/** Bounds the calls that are in flight to one node. Further ones wait in order. */
export class CallWindow {
  #calls = 0;
  #bytes = 0;
  #arrived: (() => void)[] = [];
  /** The longest waiting is last. */
  #next: (() => void)[] = [];

  get isIdle(): boolean {
    return this.#calls === 0;
  }

  /** Returns a promise if the call must wait. */
  enter(bytes: number): Promise<void> | undefined {
    if (!this.#hasRoom) return new Promise((resolve) => void this.#arrived.push(() => resolve(this.enter(bytes))));
    this.#calls++;
    this.#bytes += bytes;
    return undefined;
  }

  leave(bytes: number): void {
    this.#calls--;
    this.#bytes -= bytes;
    while (this.#hasRoom && this.#arrived.length + this.#next.length > 0) {
      if (this.#next.length === 0) [this.#next, this.#arrived] = [this.#arrived.reverse(), []];
      this.#next.pop()!();
    }
  }

  get #hasRoom(): boolean {
    return this.#calls < callsMax && this.#bytes < bytesMax;
  }
}
