import type { NodeId } from '@engram/kernel';
import type { Batch } from './batch.js';
import type { BroadcastLog } from './broadcast-log.js';
import type { EarlierForm } from './update.js';

/**
 * A process of release 0.6.0, or the membership core alone. It is a leaf of the tree, and does not say where its copy of
 * a log ends. So this node keeps track of that, from the time of the join on.
 * The process drops what it gets twice.
 */
export class EarlierMember {
  readonly takes: EarlierForm;
  /** By `clockMs`. For a member that takes batches, unknown until its first receipt. */
  joinedMs: number | undefined;
  readonly #cursors = new WeakMap<BroadcastLog, number>();

  constructor(takes: EarlierForm, joinedMs: number | undefined) {
    this.takes = takes;
    this.joinedMs = joinedMs;
  }

  /** The next broadcast that the member needs. It is below `log.first` if that one was dropped. */
  cursor(log: BroadcastLog): number {
    const known = this.#cursors.get(log);
    if (known !== undefined || this.joinedMs === undefined) return known ?? log.first;
    return log.sentMs(log.first - 1) >= this.joinedMs ? log.first - 1 : log.firstSince(this.joinedMs);
  }

  advance(log: BroadcastLog, next: number): void {
    this.#cursors.set(log, next);
  }

  /** The batch is empty while the time of the join is unknown. */
  nextBatch(log: BroadcastLog, to: NodeId, generation: number, bytesMax: number): Batch {
    const cursor = this.cursor(log);
    const first = Math.max(cursor, log.first);
    const broadcasts = this.joinedMs === undefined ? [] : log.read(first, bytesMax);
    return { origin: log.origin, session: log.session, to, generation, first, followsGap: cursor < first, broadcasts };
  }
}
