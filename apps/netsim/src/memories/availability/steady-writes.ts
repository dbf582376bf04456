import type { EngramError, MemoryId, SpaceId } from '@engram/kernel';
import type { MemoryCluster } from '../cluster.js';
import type { EngramProcess } from '../engram-process.js';

/** What became of the writes of a trial. */
export interface WriteCounts {
  readonly sent: number;
  readonly provisional: number;
  /** The messages of the errors. */
  readonly refused: readonly string[];
  /** Acknowledged writes that a replica lacks. */
  readonly lost: number;
  /** Writes that are stored under several ids, or whose only request was answered as a repetition. */
  readonly doubled: number;
  readonly longestMs: number;
}

const deadlineMs = 5_000;

/** Clients that never retry, and send neither an id nor an idempotency key. Every fifth request is a batch. */
export class SteadyWrites {
  readonly #cluster: MemoryCluster;
  readonly #spaces: readonly SpaceId[];
  readonly #acknowledged: { readonly space: SpaceId; readonly id: MemoryId }[] = [];
  readonly #refused: string[] = [];
  readonly #open = new Set<Promise<void>>();
  #sent = 0;
  #provisional = 0;
  #repetitions = 0;
  #longestMs = 0;

  constructor(cluster: MemoryCluster, spaces: readonly SpaceId[]) {
    this.#cluster = cluster;
    this.#spaces = spaces;
  }

  /** Sends requests at a fixed rate to the nodes that a load balancer would choose, until `work` is done and all are answered. */
  async during(everyMs: number, nodes: () => readonly EngramProcess[], work: () => Promise<unknown>): Promise<void> {
    const cluster = this.#cluster;
    const random = cluster.world.random(`writes from ${this.#sent}`);
    let isOver = false;
    const sending = async (): Promise<void> => {
      for (; !isOver; await cluster.sleep(everyMs)) {
        const spaces = Array.from({ length: random.chance(0.2) ? 3 : 1 }, () => random.pick(this.#spaces));
        const request = this.#send(random.pick(nodes()), spaces).then(() => void this.#open.delete(request));
        this.#open.add(request);
      }
    };
    void sending();
    await work().finally(() => (isOver = true));
    await cluster.settle(Promise.all(this.#open));
  }

  /** Compares the answers with what the replicas have now. */
  counts(): WriteCounts {
    const lost = this.#acknowledged.filter(({ space, id }) =>
      this.#cluster.holders(space).some((holder) => holder.copyOf(space, id).kind !== 'content'),
    );
    const stored = this.#spaces.flatMap((space) => {
      const { engine } = this.#cluster.holders(space)[0]!.node!;
      return engine.spaces().some((known) => known.space === space)
        ? engine.list(space, { limit: this.#sent }).memories.map(({ content }) => content)
        : [];
    });
    return {
      sent: this.#sent,
      provisional: this.#provisional,
      refused: this.#refused,
      lost: lost.length,
      doubled: stored.length - new Set(stored).size + this.#repetitions,
      longestMs: this.#longestMs,
    };
  }

  async #send(node: EngramProcess, spaces: readonly SpaceId[]): Promise<void> {
    const drafts = spaces.map((space) => ({ space, content: `note ${++this.#sent}`, tags: [] }));
    const beganMs = this.#cluster.nowMs;
    const results = await node
      .request(deadlineMs, async (operations) =>
        drafts.length === 1 ? [await operations.store(drafts[0]!)] : operations.storeBatch(drafts),
      )
      .catch((error: EngramError) => drafts.map(() => ({ outcome: 'refused' as const, error })));
    this.#longestMs = Math.max(this.#longestMs, this.#cluster.nowMs - beganMs);
    for (const result of results) {
      if (result.outcome === 'refused') {
        this.#refused.push(result.error.message);
        continue;
      }
      this.#acknowledged.push(result.memory);
      if (result.outcome === 'already-stored') this.#repetitions += 1;
      if (result.durability.reached === 'provisional') this.#provisional += 1;
    }
  }
}
