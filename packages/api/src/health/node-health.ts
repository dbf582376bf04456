/** What the routes say of a node beside the account of what works. */
import type { Membership } from '@engram/cluster/internal/membership';
import {
  copiesWantedOf,
  countsIn,
  fewestCopies,
  partitionsShortOf,
  type PlacementView,
} from '@engram/cluster/internal/node';
import type { AckLevel } from '@engram/engine';
import type { EngineHealth } from '@engram/engine/internal/node';

/** Whether only a restart mends the node. It would not bring back a majority, room on a disk or a right configuration. */
export function needsRestart(engine: EngineHealth, membership: Membership, placement: PlacementView): boolean {
  return (
    engine.status === 'failed' ||
    placement.hasLostVote ||
    placement.needsRestart === true ||
    membership.needsRestart === true
  );
}

export interface NodeDurability {
  /** The level that applies to a write that names none. */
  readonly ack: AckLevel;
  /** Number of replicas that can write, of the partition that has the fewest. 0 while the node belongs to no cluster. */
  readonly copies: number;
  readonly copiesWanted: number;
}

export function durabilityOf(placement: PlacementView, membership: Membership): NodeDurability {
  const map = placement.map();
  if (!map && membership.formation()) return { ack: 'local', copies: 0, copiesWanted: 1 };
  return map
    ? {
        ack: map.policies.ack,
        copies: fewestCopies(map, countsIn(placement)),
        copiesWanted: copiesWantedOf(map),
      }
    : { ack: 'local', copies: 1, copiesWanted: 1 };
}

/** Number of partitions with fewer replicas that can write than the cluster wants. */
export function underReplicatedIn(placement: PlacementView): number {
  const map = placement.map();
  return map ? partitionsShortOf(map, countsIn(placement)).length : 0;
}
