import { msBetween, type Instant } from '@engram/kernel';
import type { MapChange } from '@engram/placement';

/** Moves belong to the same burst if less than this time lies between them. */
const burstMs = 60_000;

/** Recent moves. A burst is a series of moves that followed each other within a minute. @inline */
export interface MoveStats {
  /** Replicas that were filled and primaries that changed. */
  readonly moved: number;
  /** Replicas whose transfer was given up. */
  readonly failed: number;
  /** Moves per second since the burst began. Undefined in its first second, and after its end. */
  readonly perSecond: number | undefined;
  /** Milliseconds since the last move. Undefined if there was none. */
  readonly idleMs: number | undefined;
}

/** Counts moves in the changes of the map, so that the remaining time can be estimated. */
export class MoveProgress {
  #beganAt: Instant | undefined;
  #lastAt: Instant | undefined;
  #moved = 0;
  #failed = 0;

  /** Counts the moves among the changes of a map. Must be called for each new map. */
  learned(changes: readonly MapChange[], now: Instant): void {
    const ended = changes.filter((change) => change.kind === 'move-ended');
    const handed = changes.filter(({ kind }) => kind === 'primary-changed').length;
    if (ended.length === 0 && handed === 0 && !changes.some(({ kind }) => kind === 'move-started')) return;
    if (this.#lastAt === undefined || msBetween(this.#lastAt, now) > burstMs) {
      this.#beganAt = now;
      this.#moved = this.#failed = 0;
    }
    this.#lastAt = now;
    this.#moved += handed + ended.filter(({ done }) => done).length;
    this.#failed += ended.filter(({ done }) => !done).length;
  }

  /** Returns the counts of the latest burst, which may be over. */
  burst(now: Instant): MoveStats {
    const idleMs = this.#lastAt === undefined ? undefined : msBetween(this.#lastAt, now);
    const isOver = idleMs === undefined || idleMs > burstMs;
    const elapsed = msBetween(this.#beganAt ?? now, now) / 1_000;
    return {
      moved: this.#moved,
      failed: this.#failed,
      perSecond: !isOver && elapsed >= 1 && this.#moved > 0 ? this.#moved / elapsed : undefined,
      idleMs,
    };
  }
}
