import { parseNodeId } from '@engram/kernel';
import type { Static } from 'typebox';
import type { RouteContext } from '../context.js';
import type * as schemas from '@engram/contract/schemas/operations';

type Duties = Static<typeof schemas.NodeDuties>;

/** A node is neither drained nor done while acknowledged writes are on its disk alone. Only that node knows, so it is asked. */
export async function withProvisionalWrites(
  { engine, membership, placement }: Pick<RouteContext, 'engine' | 'membership' | 'placement'>,
  duties: Duties,
): Promise<Duties> {
  const cluster = engine.withoutPrimary?.cluster;
  if (cluster === undefined || (duties.status !== 'drained' && duties.status !== 'done')) return duties;
  const node = parseNodeId(duties.node);
  const state = membership.stateOf(node);
  // A node that has stopped cannot be asked, and one that is lost for good must be removable.
  if (state === 'left' || (duties.status === 'done' && state !== 'alive' && state !== 'suspect')) return duties;
  const waiting = await cluster.waitingOn(node);
  const blocked = (reason: string): Duties => ({
    ...duties,
    status: 'draining',
    blocked_by: [...duties.blocked_by, reason],
  });
  if (waiting === undefined) {
    const isPossible = placement.map()?.table.some((_, partition) => cluster.hasAvailableSpaces(partition)) === true;
    return isPossible
      ? blocked(`${node} does not respond, and may have provisional writes that no other node has`)
      : duties;
  }
  if (waiting === 0) return { ...duties, provisional_writes: 0 };
  return {
    ...blocked(
      `${node} has provisional writes that no other node has (${waiting}); it must reach their primaries first`,
    ),
    provisional_writes: waiting,
  };
}
