import { msBetween, type Clock, type Instant } from '@engram/kernel';
import { splitStatus, type SplitFacts, type SplitStatus } from '../../core/split-status.js';
import { unsplit } from '../admin/placement-view.js';
import type { ClusterDriver } from '../cluster-driver.js';

/**
 * How long a node without a lease still counts as connected to a majority. Leases also expire when a machine is busy.
 */
const quorumGraceMs = 3_000;

/** Maximum age of a report from the primary. A primary reports its position to its followers every half second. */
const heardLatelyMs = 2_000;

type WatchedNode = Pick<ClusterDriver, 'core' | 'map' | 'leads' | 'isInMinorityMode' | 'whyCannotWrite'>;

/** Judges whether this node is in touch with a majority, and so how far its view of the cluster can be trusted. */
export class QuorumWatch {
  readonly #node: WatchedNode;
  readonly #clock: Clock;
  /** As last reported. A lease runs out before the core is woken to say so, and its grace must follow without a gap. */
  #isLeaseHeld = false;
  #leaseLostAt: Instant | undefined;

  constructor(node: WatchedNode, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
  }

  leaseChanged(isHeld: boolean): void {
    this.#isLeaseHeld = isHeld;
    this.#leaseLostAt = isHeld ? undefined : this.#clock.now();
  }

  hasQuorum(): boolean {
    const now = this.#clock.now();
    return (
      this.#isLeaseHeld ||
      this.#node.core?.holdsLease(now) === true ||
      this.#node.core?.hearsMajority(now) === true ||
      (this.#leaseLostAt !== undefined && msBetween(this.#leaseLostAt, now) < quorumGraceMs)
    );
  }

  /** A paused process finds its lease expired only when it wakes, so its grace would begin long after the lease has ended. */
  get hasMissedTime(): boolean {
    const now = this.#clock.now();
    const { core } = this.#node;
    if (core === undefined || core.hearsMajority(now)) return false;
    return core.leaseHeldUntil === undefined || msBetween(core.leaseHeldUntil, now) >= quorumGraceMs;
  }

  missingEntries(partition: number): number | undefined {
    const status = this.#node.core?.partition(partition);
    if (
      !this.hasQuorum() ||
      status?.heardAt === undefined ||
      msBetween(status.heardAt, this.#clock.now()) > heardLatelyMs
    )
      return undefined;
    return Math.max(0, status.primarySeq - status.position.seq);
  }

  split(known: Pick<SplitFacts, 'hasLeft' | 'mayBeProvisional'>): SplitStatus {
    const { core, isInMinorityMode } = this.#node;
    // A node that has yet to join a cluster is cut off from none.
    if (!core) return { ...unsplit, isMajority: false, mode: 'read_only', writableShare: 0 };
    const now = this.#clock.now();
    return splitStatus({
      ...known,
      self: core.card.id,
      map: this.#node.map(),
      isInMinorityMode,
      hasMajority: this.hasQuorum(),
      leads: (partition) => this.#node.leads(partition),
      hears: (node) => core.hasHeard(node, quorumGraceMs, now),
      cannotWrite: (node) => this.#node.whyCannotWrite(node) !== undefined,
    });
  }
}
