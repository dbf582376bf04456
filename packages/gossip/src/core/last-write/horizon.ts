import { notARecord } from '../map-trees.js';
import type { Stamps } from './stamps.js';

/** Records that give no key a value: tombstones, expired sets, and what ended processes have left. */
export interface Remains {
  /** About their number. */
  readonly remainsWeight: number;
  /** Infinity if there are none. */
  readonly oldestRemainsMs: number;
  /** Returns the weight that it has dropped. */
  dropOldestRemains(): number;
}

/** So many remains stay, whatever their age. */
export const keptRemains = 10_000;
/** Bounds the turn that drops remains. */
const dropsPerTurn = 2_048;

/**
 * The time up to which remains are dropped. Any process may raise it, and all follow, so they keep the same records. It never
 * passes the latest mark but one, which gives each tombstone the time between two marks to spread.
 */
export class Horizon {
  readonly #stamps: Stamps;
  readonly #remains: readonly Remains[];
  readonly #kept: number;
  readonly #raised: () => void;
  #ms = 0;
  #markMs = 0;
  /** How far the present collection may go, and how much it has yet to drop. */
  #limitMs = 0;
  #excess = 0;
  /** The time of the latest remains that this map has dropped, or has noticed as missed. */
  #droppedMs = 0;
  #hasMissed = false;

  constructor(stamps: Stamps, remains: readonly Remains[], kept: number, raised: () => void) {
    this.#stamps = stamps;
    this.#remains = remains;
    this.#kept = kept;
    this.#raised = raised;
  }

  /** 0 until anything was dropped. */
  get ms(): number {
    return this.#ms;
  }

  merge(text: string): void {
    if (!/^[1-9]\d{0,14}$/.test(text) || Number(text) >= 2 ** 47) throw notARecord(text);
    this.#raise(Number(text));
  }

  /** Begins a collection of the remains that were there at the last mark. */
  mark(): void {
    this.#limitMs = this.#markMs;
    this.#markMs = this.#stamps.nowMs - 1;
    this.#excess = this.#remains.reduce((sum, { remainsWeight }) => sum + remainsWeight, 0) - this.#kept;
  }

  /** Returns whether there may be more to drop. */
  collect(): boolean {
    let ms = this.#ms;
    let dropped = 0;
    while (dropped < dropsPerTurn) {
      const oldest = this.#remains.reduce((a, b) => (b.oldestRemainsMs < a.oldestRemainsMs ? b : a));
      const atMs = oldest.oldestRemainsMs;
      if (atMs > ms && this.#droppedMs < ms) {
        this.#hasMissed = true;
        this.#droppedMs = ms;
      }
      if (atMs > ms && (this.#excess <= 0 || atMs > this.#limitMs)) break;
      ms = Math.max(ms, atMs);
      this.#droppedMs = Math.max(this.#droppedMs, atMs);
      const weight = oldest.dropOldestRemains();
      this.#excess -= weight;
      dropped += weight;
    }
    this.#raise(ms);
    return dropped >= dropsPerTurn;
  }

  /**
   * Whether peers have dropped remains that this map never had, since the last call. The horizon is the time of a dropped record,
   * which a map that was in touch has too.
   */
  takeMissed(): boolean {
    const hasMissed = this.#hasMissed;
    this.#hasMissed = false;
    return hasMissed;
  }

  #raise(ms: number): void {
    if (ms <= this.#ms) return;
    this.#ms = ms;
    this.#stamps.pass(ms);
    this.#raised();
  }
}
