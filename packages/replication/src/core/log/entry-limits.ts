import { EngramError, type NodeId } from '@engram/kernel';

/** How many bytes an entry, or a list in all, may have. A later release may take more than this one, and never less. */
export interface EntryLimit {
  /** What this replica takes, and tells the others. */
  readonly own: number;
  /** What every release takes. It holds for a replica until that tells its own limit. */
  readonly least: number;
}

export const entryLimit: EntryLimit = { own: 1024 * 1024, least: 1024 * 1024 };

/**
 * The limits of all replicas on the size of an entry.
 *
 * Invariant: no append is larger than what every replica takes. A replica could never get past a larger entry.
 */
export class EntryLimits {
  readonly #least: number;
  readonly #limits: Map<NodeId, number>;
  #lowest!: readonly [replica: NodeId, bytes: number];

  constructor(id: NodeId, ids: readonly NodeId[], { own, least }: EntryLimit) {
    const others = ids.filter((other) => other !== id);
    this.#least = least;
    this.#limits = new Map([[id, own], ...others.map((other) => [other, least] as const)]);
    this.#findLowest();
  }

  heard(id: NodeId, bytes: number = this.#least): void {
    if (this.#limits.get(id) === bytes) return;
    this.#limits.set(id, bytes);
    this.#findLowest();
  }

  /** @throws EngramError `payload_too_large` */
  check(what: 'an entry' | 'a list', bytes: number): void {
    const [replica, limit] = this.#lowest;
    if (bytes <= limit) return;
    const message = `${what} has at most ${limit} bytes${what === 'a list' ? ' in all' : ''}, not ${bytes}`;
    if (this.#limits.size === 1) throw new EngramError('payload_too_large', message, { details: { limit } });
    throw new EngramError('payload_too_large', `${message}; that is the limit of the replica ${replica}`, {
      details: { replica, limit },
    });
  }

  #findLowest(): void {
    this.#lowest = [...this.#limits].reduce((lowest, one) => (one[1] < lowest[1] ? one : lowest));
  }
}
