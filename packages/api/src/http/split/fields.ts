import type { SplitFacts } from '@engram/cluster/internal/core';
import type { Static } from 'typebox';
import { coordinatorFields } from '../cluster/fields.js';
import type { RouteContext } from '../context.js';
import type * as schemas from '@engram/contract/schemas/split';

/** How many partitions an answer lists, and how many spaces of each. */
const [listedMax, spacesMax] = [20, 10];

export function splitFields(context: RouteContext): Static<typeof schemas.PartitionSplit> {
  const { engine, membership, placement } = context;
  const { isPartitioned, isMajority, mode, writableShare, isInMinorityMode, unheard, exceptions } = placement.split({
    hasLeft: (node) => membership.stateOf(node) === 'left',
    mayBeProvisional: provisionalPartitions(context),
  });
  const listed = exceptions.slice(0, listedMax);
  const absent = new Set([...unheard, ...membership.removed()]);
  return {
    node: engine.nodeId,
    partitioned: isPartitioned,
    is_majority: isMajority,
    ...coordinatorFields(placement),
    mode,
    writable_share: writableShare,
    minority_mode: isInMinorityMode,
    members: membership
      .nodes()
      .filter(({ id, state, self }) => self || ((state === 'alive' || state === 'suspect') && !absent.has(id)))
      .map(({ id }) => id),
    unheard_nodes: [...unheard],
    provisional_writes: engine.status().provisional,
    partitions: listed.map(({ partition, primary, mode: its, obstacle }) => ({
      partition,
      spaces: engine.spaceDirectory.spacesOf(partition).slice(0, spacesMax),
      primary,
      mode: its,
      ...(obstacle !== undefined && { reason: obstacle }),
    })),
    partitions_total: exceptions.length,
  };
}

/** The policy of its spaces decides about a partition, and that of the cluster where this node knows no space. */
function provisionalPartitions({ engine, placement }: RouteContext): SplitFacts['mayBeProvisional'] {
  // It also knows the spaces of which this node has no replica.
  const cluster = engine.withoutPrimary?.cluster;
  if (cluster) return (partition) => cluster.hasAvailableSpaces(partition);
  const inCluster = placement.map()?.policies.partitionPolicy;
  return (partition) => {
    const spaces = engine.spaceDirectory.spacesOf(partition);
    if (spaces.length === 0) return inCluster === 'available';
    return spaces.some((space) => (engine.space(space).policy.partitionPolicy ?? inCluster) === 'available');
  };
}
