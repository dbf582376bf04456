import { plusMs, type Instant } from '@engram/kernel';
import type { Part } from './gossip-messages.js';
import type { MapComparison } from './map-comparison.js';

/** A message of a comparison or a walk. */
export interface TreeMessage {
  readonly from: string;
  readonly parts: readonly Part[];
  readonly isWalk: boolean;
  /** Whether it came with the mark of a step. */
  readonly hasStepped: boolean;
}

const deferredMax = 64;
/** Writes may come faster than they are hashed between them. */
const lateMs = 1_000;

/** Holds messages back until the trees that they are about have been hashed, which takes several turns. */
export class DeferredMessages {
  readonly #comparison: MapComparison;
  readonly #waiting: { readonly message: TreeMessage; readonly lateAt: Instant }[] = [];

  constructor(comparison: MapComparison) {
    this.#comparison = comparison;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Returns false if the message is to be handled now. */
  defers(message: TreeMessage, now: Instant): boolean {
    const { from, isWalk, parts } = message;
    // A peer that begins again while it waits would be sent everything twice.
    const isWaiting = this.#waiting.some(({ message: other }) => other.from === from && other.isWalk === isWalk);
    if (parts[0]?.kind === 'root' && isWaiting) return true;
    if (this.#waiting.length === deferredMax || !this.#mustWait(message, false, now)) return false;
    this.#waiting.push({ message, lateAt: plusMs(now, lateMs) });
    return true;
  }

  /** The next message that can be handled. */
  take(now: Instant): TreeMessage | undefined {
    const [first] = this.#waiting;
    if (!first || this.#mustWait(first.message, first.lateAt <= now, now)) return undefined;
    this.#waiting.shift();
    return first.message;
  }

  #mustWait({ isWalk, parts }: TreeMessage, isLate: boolean, now: Instant): boolean {
    const trees = isWalk ? parts.map(({ tree }) => tree) : this.#comparison.preferred;
    return this.#comparison.needsTime(trees, isLate, now);
  }
}
