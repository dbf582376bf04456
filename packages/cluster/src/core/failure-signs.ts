import { msBetween, plusMs, type Instant, type NodeId } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement';
import { caretakersOf, type Coordinator } from './coordinator.js';
import type { NodeDirectory } from './node-directory.js';

/** How long a node that is alive may go without a lease. */
const cutOffMs = 5_000;
/** Additional delay of each further voter before it starts the failover of a silent node. */
const silentMs = 2_000;
const nobody: ReadonlySet<NodeId> = new Set();

/** What `FailureSigns` are read from. */
export interface FailureSignsPorts {
  readonly id: NodeId;
  readonly coordinator: Pick<Coordinator, 'declines' | 'doubt' | 'lastUntil' | 'withoutLeaseForMs'>;
  readonly neighbours: NodeDirectory;
  holdsLease(now: Instant): boolean;
  /** Whether replication has lost its connection to the node. */
  hasLost(node: NodeId): boolean;
  /** Whether the node says that its disk refuses writes. */
  cannotWrite(node: NodeId): boolean;
}

/** Signs of failures that this node sees as a voter, because nodes get no leases from it any more. */
export class FailureSigns {
  readonly #ports: FailureSignsPorts;
  /** Nodes that are alive for membership, but have had no lease with this voter's grant for long. */
  #cutOff: ReadonlySet<NodeId> = nobody;
  /** Nodes that are probably failing. They are replaced as primary once a majority of voters grants them no lease. */
  #silent: ReadonlySet<NodeId> = nobody;
  /** Nodes that want to be primary of nothing, and say so with each lease request. */
  #declining: ReadonlySet<NodeId> = nobody;
  /** Whether this voter is the one that replaces declining nodes at once. The others do so later, as if they were cut off. */
  #isFirst = false;
  /** Since when this voter holds a lease, apart from short gaps. Before that, it may be that no node could have one. */
  #heldSince: Instant | undefined;
  #heldAt: Instant | undefined;

  constructor(ports: FailureSignsPorts) {
    this.#ports = ports;
  }

  /** Whether no node shows any sign. */
  get areNone(): boolean {
    return this.#cutOff.size + this.#silent.size + this.#declining.size === 0;
  }

  isCutOff(node: NodeId): boolean {
    return this.#cutOff.has(node);
  }

  /** Whether a node is cut off, and has had no lease for at least `ms`. */
  isCutOffFor(ms: number, node: NodeId, now: Instant): boolean {
    return this.#cutOff.has(node) && this.#ports.coordinator.withoutLeaseForMs(node, now) >= ms;
  }

  /** Whether a node wants to be primary of nothing. */
  declines(node: NodeId): boolean {
    return this.#declining.has(node);
  }

  /** Whether another node must become primary of the partitions of this one. */
  has(node: NodeId): boolean {
    return this.#cutOff.has(node) || this.#silent.has(node) || (this.#isFirst && this.#declining.has(node));
  }

  /** Reads the signs again. Returns when the next silent node becomes due, if that is known. */
  update(map: ClusterMap, now: Instant): Instant | undefined {
    this.#readDeclining(map);
    this.#cutOff = this.#nodesCutOff(map, now);
    const { silent, next } = this.#nodesSilent(map, now);
    this.#silent = silent;
    return next;
  }

  #readDeclining(map: ClusterMap): void {
    const { roster } = map;
    const { id: self, neighbours, coordinator } = this.#ports;
    const declining = roster.flatMap(({ id }) => (coordinator.declines(id) && neighbours.isAlive(id) ? [id] : []));
    this.#declining = declining.length === 0 ? nobody : new Set(declining);
    const [first] = caretakersOf(map)
      .filter((id) => neighbours.isAlive(id) && !this.#declining.has(id))
      .sort();
    this.#isFirst = first === self;
  }

  /**
   * Nodes that are alive for membership, but have had no lease with this voter's grant for long. A single voter may be
   * hard to reach, so the failover asks all voters. Any voter may be the only one that notices, so each of the others
   * acts, one after the other.
   */
  #nodesCutOff(map: ClusterMap, now: Instant): ReadonlySet<NodeId> {
    const { id: self, neighbours, coordinator } = this.#ports;
    const caretakers = caretakersOf(map).filter((id) => neighbours.isAlive(id));
    if (this.#heldForMs(caretakers.includes(self), now) <= cutOffMs) return nobody;
    const isOverdue = (id: NodeId, ms: number): boolean =>
      id !== self && neighbours.isAlive(id) && coordinator.withoutLeaseForMs(id, now) > ms;
    const place = caretakers.filter((id) => id < self && !isOverdue(id, cutOffMs)).length;
    return new Set(map.roster.map(({ id }) => id).filter((id) => isOverdue(id, cutOffMs * (1 + place))));
  }

  /** How long this node has held a lease as a voter. 0 while it holds none. */
  #heldForMs(isVoter: boolean, now: Instant): number {
    const isHeld = this.#ports.holdsLease(now);
    if (!isVoter || msBetween(this.#heldAt ?? now, now) > cutOffMs / 2) this.#heldSince = undefined;
    if (!isVoter || !isHeld) return 0;
    this.#heldAt = now;
    this.#heldSince ??= now;
    return msBetween(this.#heldSince, now);
  }

  /**
   * Nodes that are suspect, have lost their connection or cannot write, and whose last lease from this voter has expired.
   * Membership would confirm their failure only seconds later. The first of the remaining voters acts at once.
   */
  #nodesSilent(
    map: ClusterMap,
    now: Instant,
  ): { readonly silent: ReadonlySet<NodeId>; readonly next?: Instant | undefined } {
    const { id: self, neighbours, coordinator } = this.#ports;
    // A node with a full disk keeps its lease. One whose log has failed gives it up.
    const hasGivenUp = (id: NodeId): boolean =>
      this.#ports.cannotWrite(id) && coordinator.withoutLeaseForMs(id, now) > 0;
    const quiet = map.roster.flatMap(({ id }) =>
      id !== self && (neighbours.isSuspect(id) || this.#ports.hasLost(id) || hasGivenUp(id)) ? [id] : [],
    );
    if (quiet.length === 0) return { silent: nobody };
    const place = caretakersOf(map)
      .filter((id) => neighbours.isAlive(id) && !quiet.includes(id))
      .sort()
      .indexOf(self);
    let next: Instant | undefined;
    if (place === 0) for (const id of quiet) coordinator.doubt(id, now);
    const silent = quiet.filter((id) => {
      const lease = coordinator.lastUntil(id);
      if (place < 0 || lease === undefined) return false;
      const missedAt = plusMs(lease, silentMs * place);
      if (missedAt > now && (next === undefined || missedAt < next)) next = missedAt;
      return missedAt <= now;
    });
    return { silent: new Set(silent), next };
  }
}
