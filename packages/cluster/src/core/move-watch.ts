import { msBetween, type Instant, type NodeId } from '@engram/kernel';

/** How long a move continues while its target node is not alive. */
const absentMs = 10_000;
/** How long a move continues while its target stores nothing that this primary sends for any move. */
export const stalledMs = 20_000;

interface WatchedMove {
  readonly epoch: number;
  readonly to: NodeId;
  readonly since: Instant;
  /** The highest progress so far. A snapshot that fails and starts again does not exceed it. */
  progress: number;
  absentSince: Instant | undefined;
}

/**
 * Decides when a primary gives up a move. Progress counts per target node, because snapshots go to a node one after the
 * other: a move that waits for its turn is not stalled.
 */
export class MoveWatch {
  readonly #moves = new Map<number, WatchedMove>();
  readonly #advancedAt = new Map<NodeId, Instant>();

  get held(): number {
    return this.#moves.size;
  }

  /** Records the state of a move. `progress` is any number that grows while the target receives the replica. */
  observe(partition: number, epoch: number, to: NodeId, isAlive: boolean, progress: number, now: Instant): void {
    let move = this.#moves.get(partition);
    if (move?.epoch !== epoch) {
      move = { epoch, to, since: now, progress: 0, absentSince: undefined };
      this.#moves.set(partition, move);
    }
    move.absentSince = isAlive ? undefined : (move.absentSince ?? now);
    if (progress <= move.progress) return;
    move.progress = progress;
    this.#advancedAt.set(to, now);
  }

  isHopeless(partition: number, now: Instant): boolean {
    const move = this.#moves.get(partition);
    if (move === undefined) return false;
    const idleMs = Math.min(msBetween(move.since, now), msBetween(this.#advancedAt.get(move.to) ?? move.since, now));
    return idleMs > stalledMs || msBetween(move.absentSince ?? now, now) > absentMs;
  }

  dropStale(isPast: (partition: number, epoch: number) => boolean): void {
    for (const [partition, { epoch }] of this.#moves) if (isPast(partition, epoch)) this.#moves.delete(partition);
    if (this.#moves.size === 0) this.#advancedAt.clear();
  }
}
