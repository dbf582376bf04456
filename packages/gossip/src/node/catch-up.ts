import { plusMs, type Instant, type TimerClock } from '@engram/kernel';

const silenceMs = 2_000;
const catchUpMsMax = 30_000;

/**
 * The wait of a map that opens for the content of its first peers. A write before that could lose against a delete or a
 * version that the map has not seen.
 */
export class CatchUp {
  /** Resolves when each peer was equal or out of reach, when no further key arrives, or at the time limit. */
  readonly ended: Promise<void>;
  readonly #awaited: Set<string>;
  /** A key that keeps changing is no progress: its map may never be equal. */
  readonly #keys = new Set<string>();
  readonly #clock: TimerClock;
  readonly #deadline: Instant;
  #resolve!: () => void;
  #cancel: (() => void) | undefined;

  constructor(peers: readonly string[], clock: TimerClock) {
    this.#awaited = new Set(peers);
    this.#clock = clock;
    this.#deadline = plusMs(clock.now(), catchUpMsMax);
    this.ended = new Promise((resolve) => (this.#resolve = resolve));
    if (peers.length === 0) this.#end();
    else this.#awaitProgress();
  }

  /** A peer is equal, or out of reach. */
  doneWith(peer: string): void {
    if (this.#awaited.delete(peer) && this.#awaited.size === 0) this.#end();
  }

  received(records: readonly { readonly key: string }[]): void {
    if (this.#awaited.size === 0) return;
    const before = this.#keys.size;
    for (const { key } of records) this.#keys.add(key);
    if (this.#keys.size > before) this.#awaitProgress();
  }

  /** Ends the wait at once. */
  cancel(): void {
    this.#end();
  }

  #awaitProgress(): void {
    const at = plusMs(this.#clock.now(), silenceMs);
    this.#cancel?.();
    this.#cancel = this.#clock.schedule(at < this.#deadline ? at : this.#deadline, () => this.#end());
  }

  #end(): void {
    this.#cancel?.();
    this.#awaited.clear();
    this.#keys.clear();
    this.#resolve();
  }
}
