import { msBetween, plusMs, type Instant, type NodeId } from '@engram/kernel';
import { replicasOf } from '@engram/placement/internal/core';
import type { ClusterMap } from '@engram/placement';

/** How long replicas hear nothing from a primary before they report it. By then, they have reopened their streams. */
export const unheardMs = 5_000;
const sayEveryMs = 1_000;
const saidLastsMs = 3_000;

/** Nodes that this node should hear from, and for how many milliseconds it has not. */
export type Silence = ReadonlyMap<NodeId, number>;

/**
 * Detects a primary that reaches the voters but no quorum of its replicas, because only some links are cut, or
 * one that takes no new connections. Such a primary keeps its lease, but its writes fail. Its replicas report this to each other. If a majority of
 * them agrees, as in Raft's pre-vote, another replica must become primary.
 */
export class Unheard {
  readonly #self: NodeId;
  /** The last report of each other node. */
  readonly #said = new Map<NodeId, { readonly nodes: ReadonlySet<NodeId>; readonly until: Instant }>();
  #sayAt: Instant | undefined;

  constructor(self: NodeId) {
    this.#self = self;
  }

  get held(): number {
    return this.#said.size;
  }

  /** Records that another node receives nothing from these nodes. */
  told(from: NodeId, nodes: readonly NodeId[], now: Instant): void {
    this.#forget(now);
    this.#said.set(from, { nodes: new Set(nodes), until: plusMs(now, saidLastsMs) });
  }

  /** Whether this node's report to the others is due. A report counts as sent when this returns true. */
  isDue(now: Instant): boolean {
    this.#forget(now);
    if (this.#sayAt !== undefined && msBetween(this.#sayAt, now) < sayEveryMs) return false;
    this.#sayAt = now;
    return true;
  }

  /**
   * By primary, the partitions that this node must take over. Their replicas start one after the other, because any
   * of them may be unable to reach the voters.
   */
  orphans({ table }: Pick<ClusterMap, 'table'>, silence: Silence): ReadonlyMap<NodeId, ReadonlySet<number>> {
    const orphans = new Map<NodeId, Set<number>>();
    for (const [partition, placement] of table.entries()) {
      const { primary, followers: replicas } = placement;
      const silentMs = silence.get(primary);
      if (silentMs === undefined || !replicas.includes(this.#self)) continue;
      const deaf = replicas.filter((id) => id === this.#self || this.#said.get(id)?.nodes.has(primary)).sort();
      if (2 * deaf.length <= replicasOf(placement).length || silentMs < unheardMs * (1 + deaf.indexOf(this.#self)))
        continue;
      orphans.set(primary, (orphans.get(primary) ?? new Set()).add(partition));
    }
    return orphans;
  }

  #forget(now: Instant): void {
    for (const [node, { until }] of this.#said) if (until <= now) this.#said.delete(node);
  }
}
