import { msBetween, type Instant, type NodeId } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement/core';

const askAgainMs = 500;

/** Asks nodes for a sign of life. Membership needs seconds to notice a crash, and an orchestrator does not wait for that. */
export class RollCall {
  readonly #self: NodeId;
  readonly #ask: (node: NodeId) => void;
  /** For each node of the roster, when its last message arrived. */
  #heardAt = new Map<NodeId, Instant | undefined>();
  #askedAt: Instant | undefined;

  constructor(self: NodeId, ask: (node: NodeId) => void) {
    this.#self = self;
    this.#ask = ask;
  }

  mapChanged({ roster }: ClusterMap): void {
    this.#heardAt = new Map(roster.map(({ id }) => [id, this.#heardAt.get(id)]));
  }

  /** Forgets all answers. */
  restart(): void {
    for (const node of this.#heardAt.keys()) this.#heardAt.set(node, undefined);
    this.#askedAt = undefined;
  }

  /** Returns whether this is the first answer of the node. */
  heardFrom(node: NodeId, now: Instant): boolean {
    if (!this.#heardAt.has(node)) return false;
    const isFirst = this.#heardAt.get(node) === undefined;
    this.#heardAt.set(node, now);
    return isFirst;
  }

  /** The other nodes of the roster that have not answered within this time. */
  silentFor(ms: number, now: Instant): readonly NodeId[] {
    return [...this.#heardAt]
      .filter(([node, at]) => node !== this.#self && (at === undefined || msBetween(at, now) > ms))
      .map(([node]) => node);
  }

  /** Must be repeated while answers are missing. */
  call(nodes: readonly NodeId[], now: Instant): void {
    if (nodes.length === 0 || (this.#askedAt !== undefined && msBetween(this.#askedAt, now) < askAgainMs)) return;
    this.#askedAt = now;
    for (const node of nodes) this.#ask(node);
  }
}
