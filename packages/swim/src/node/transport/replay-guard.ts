import { ReplayWindow } from './replay-window.js';

/**
 * A replay window for each sender. Only authenticated packets reach it, so forged senders use no memory. The number
 * of senders is limited nevertheless, because every start of a node counts as a new one. The sender that was silent
 * for longest is dropped first.
 */
export class ReplayGuard {
  readonly #sendersMax: number;
  /** Ordered by the last packet, oldest first. */
  readonly #windows = new Map<string, ReplayWindow>();

  constructor(sendersMax: number) {
    this.#sendersMax = sendersMax;
  }

  /** Returns true if this counter of the sender is new. `sender` is short and identifies one start of one process. */
  accept(sender: string, counter: number): boolean {
    const window = this.#windows.get(sender) ?? new ReplayWindow();
    this.#windows.delete(sender);
    this.#windows.set(sender, window);
    if (this.#windows.size > this.#sendersMax) this.#forgetOldest();
    return window.accept(counter);
  }

  get senders(): number {
    return this.#windows.size;
  }

  #forgetOldest(): void {
    for (const oldest of this.#windows.keys()) {
      this.#windows.delete(oldest);
      return;
    }
  }
}
