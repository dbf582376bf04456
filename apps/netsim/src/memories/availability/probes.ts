import type { EngramError, MemoryId, NodeId, SpaceId } from '@engram/kernel';
import type { MemoryCluster } from '../cluster.js';
import type { EngramProcess } from '../engram-process.js';

/** A store, a get and a recall through one node, which are never retried. */
export interface Probe {
  readonly node: string;
  readonly space: SpaceId;
  readonly id: MemoryId;
  readonly atMs: number;
  /** When the probe began, the node said that it is ready, or one that saw it alive called the cluster healthy. */
  claim: 'not ready' | 'ready' | 'healthy';
  isStored: boolean;
  /** Undefined once all three calls have succeeded. */
  problem: string | undefined;
}

const deadlineMs = 5_000;
const noResponse = 'no response';
const everyMs = 1_000;

/** Probes through every running node, whether or not it is ready. Each node takes the spaces in turn. */
export class Probes {
  readonly all: Probe[] = [];
  readonly #cluster: MemoryCluster;
  readonly #spaces: readonly SpaceId[];
  #round = 0;

  constructor(cluster: MemoryCluster, spaces: readonly SpaceId[]) {
    this.#cluster = cluster;
    this.#spaces = spaces;
  }

  /** Probes for this long, and does not wait for the last results. */
  async send(forMs: number): Promise<void> {
    const untilMs = this.#cluster.nowMs + forMs;
    while (this.#cluster.nowMs < untilMs) {
      this.#round += 1;
      const { running } = this.#cluster;
      for (const [index, process] of running.entries())
        void this.#probe(process, this.#spaces[(this.#round + index) % this.#spaces.length]!);
      // The account asks every other node, so one node in each round gives it.
      void this.#askForHealth(running[this.#round % running.length]!, this.all.slice(-running.length));
      await this.#cluster.run(everyMs);
    }
  }

  /** Waits until every probe of a live node has ended. */
  async drain(): Promise<void> {
    await this.#cluster.run(deadlineMs + everyMs, () => this.all.every(({ problem }) => problem !== noResponse));
  }

  async #askForHealth(process: EngramProcess, round: readonly Probe[]): Promise<void> {
    const { accountant, membership } = process.node!;
    const alive = round.filter(({ node }) => membership.stateOf(node as NodeId) === 'alive');
    const { clusterStatus } = await process.request(deadlineMs, () => accountant.account());
    if (clusterStatus === 'healthy') for (const probe of alive) probe.claim = 'healthy';
  }

  async #probe(process: EngramProcess, space: SpaceId): Promise<void> {
    const id = `probe-${this.all.length}` as MemoryId;
    const probe: Probe = {
      node: process.id,
      space,
      id,
      atMs: this.#cluster.nowMs,
      claim: process.saysReady() ? 'ready' : 'not ready',
      isStored: false,
      problem: noResponse,
    };
    this.all.push(probe);
    const calls = process.request(deadlineMs, async (operations) => {
      await operations.store({ space, id, content: id, tags: [] });
      probe.isStored = true;
      await operations.get(space, id);
      const { partial, missing } = await operations.recall({ spaces: [space], cue: { text: id }, limit: 1 });
      return partial ? `a recall was partial: ${missing.map(({ reason }) => reason).join('; ')}` : undefined;
    });
    probe.problem = await calls.catch(({ code, message }: EngramError) => `${code}: ${message}`);
  }
}
