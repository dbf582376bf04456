import type { NodeId } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement';
import { partitionsWithoutMajority } from '../replicas/replica-count.js';

export interface ObstacleFacts {
  readonly map: ClusterMap | undefined;
  readonly hasQuorum: boolean;
  /** Whether this node lacks the lease on which its locks rest. */
  readonly lacksLeaseForLocks: boolean;
  /** Whether this node has found its disk slow or stalled. It then goes without a lease for 20 s or more. */
  readonly distrustsDisk: boolean;
  /** Whether a node runs, is heard, and can write. */
  readonly counts: (node: NodeId) => boolean;
  readonly canCall: (node: NodeId) => boolean;
}

/** About five seconds. Calls wait for a failover, so that must not take every node out of its load balancer. */
const checksTolerated = 5;

/** Tells whether something has kept calls through this node from succeeding for longer than a failover takes. */
export class ObstacleWatch {
  readonly #facts: () => ObstacleFacts;
  #badChecks = 0;

  constructor(facts: () => ObstacleFacts) {
    this.#facts = facts;
  }

  /** False as soon as the obstacle is gone. */
  get isBlocked(): boolean {
    const facts = this.#facts();
    if (facts.lacksLeaseForLocks && facts.distrustsDisk) return true;
    return this.#badChecks > checksTolerated && hasObstacle(facts);
  }

  /** Must be called about once a second. */
  check(): void {
    this.#badChecks = hasObstacle(this.#facts()) ? this.#badChecks + 1 : 0;
  }
}

function hasObstacle({ map, hasQuorum, lacksLeaseForLocks, counts, canCall }: ObstacleFacts): boolean {
  if (map === undefined || !hasQuorum || lacksLeaseForLocks) return true;
  const unfit = new Set(map.roster.map(({ id }) => id).filter((id) => !counts(id)));
  const unusable = new Set(map.roster.map(({ id }) => id).filter((id) => unfit.has(id) || !canCall(id)));
  if (unusable.size === 0) return false;
  if (map.table.some(({ primary }) => unusable.has(primary))) return true;
  return partitionsWithoutMajority(map, (id) => !unfit.has(id)).length > 0;
}
