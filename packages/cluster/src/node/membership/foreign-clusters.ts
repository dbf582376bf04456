import type { Log } from '@engram/kernel';
import type { NodeMembership } from './node-membership.js';

/**
 * Minimum time between two reports of a foreign cluster. Nodes of two clusters that have each other as seeds retry
 * without end, and an event for each attempt would displace all others from the event log.
 */
const foreignEveryMs = 60_000;
/**
 * How long this node reports the foreign cluster as a failure after its last message. Its nodes try again every 30 s or more
 * often, whatever the preset.
 */
const foreignNearMs = 60_000;

/** Reports another cluster of the same name: an address was reused, or the cluster was formed twice. */
export class ForeignClusters {
  readonly #membership: NodeMembership;
  readonly #log: Pick<Log, 'error'>;
  readonly #nowMs: () => number;
  #last: { atMs: number; readonly toldAtMs: number; readonly detail: string } | undefined;

  constructor(membership: NodeMembership, log: Pick<Log, 'error'>, nowMs: () => number) {
    this.#membership = membership;
    this.#log = log;
    this.#nowMs = nowMs;
  }

  /** The last report, while the other cluster keeps calling. */
  get nearby(): string | undefined {
    return this.#last && this.#nowMs() - this.#last.atMs < foreignNearMs ? this.#last.detail : undefined;
  }

  listen(onReport?: (detail: string) => void): void {
    const { swim, cluster } = this.#membership;
    swim.on('rejected', ({ reason, from }) => {
      if (reason !== 'other-cluster-id') return;
      const atMs = this.#nowMs();
      if (this.#last) this.#last.atMs = atMs;
      if (this.#last && Math.abs(atMs - this.#last.toldAtMs) < foreignEveryMs) return;
      const { clusterId } = cluster.formation();
      const detail = [
        `a node at ${from} belongs to another cluster that is also called ${swim.cluster}${clusterId ? `, not to ${clusterId}` : ''}; its messages are ignored.`,
        'If one of the two was recovered with `engram cluster recover`, stop the other and apply the same plan to it. Otherwise, if',
        'they were to be one cluster, export the memories of one of the two, empty its data directories and start its nodes again with the other as their seed.',
        'Or give each cluster a name of its own, and each node the seeds of its own cluster',
      ].join(' ');
      this.#last = { atMs, toldAtMs: atMs, detail };
      this.#log.error({ cluster: swim.cluster, clusterId, from }, detail);
      onReport?.(detail);
    });
  }
}
