/** What the live nodes say is wrong with them, in the words of health. */
import type { Membership } from '@engram/cluster/internal/membership';
import type { PlacementView } from '@engram/cluster/internal/node';
import { announced } from '@engram/engine/internal/node';
import { addressWarnings } from './advertised-addresses.js';
import { failureDomainWarnings } from './failure-domains.js';

/** One cause, such as a firewall, may show on every node. */
const shownMax = 8;

/** Faults that make the cluster and each of its nodes degraded. Those of this node come first. */
export function clusterProblems(membership: Membership): string[] {
  return announced(membership, 'problems');
}

/** Faults and risks that change no status. */
export function clusterWarnings(membership: Membership, placement: PlacementView): string[] {
  return [
    ...addressWarnings(membership).slice(0, shownMax),
    ...announced(membership, 'warnings'),
    ...failureDomainWarnings(placement.map()),
  ];
}
