import { EngramError, type NodeId } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement';
import { isRemoved } from '../../core/admin-commands.js';

/** A decommissioned node may be switched off at any moment, so it takes no write that only its disk would have. */
export function refusedWhileLeaving(
  map: ClusterMap | undefined,
  { id, storageId }: Pick<ClusterMap['roster'][number], 'id' | 'storageId'>,
): EngramError | undefined {
  if (map === undefined) return undefined;
  const isLeaving = map.roster.some((node) => node.id === id && node.state === 'decommissioning');
  return isLeaving || isRemoved(map, id, storageId) ? refusedAsDecommissioned(id) : undefined;
}

export function refusedAsDecommissioned(id: NodeId): EngramError {
  return new EngramError('unavailable', `Node ${id} is decommissioned, so it takes no provisional writes.`, {
    hint: 'Send the request to another node.',
    details: { reason: 'decommissioned', node: id },
  });
}
