/** What a node tells its clients of the members, and how it removes some. */
import { EngramError, type NodeId } from '@engram/kernel';
import { checkRemoval, memberNamed, neededButDown, removalWaitsFor } from '../../core/members/removal.js';
import { replicasOn, seatOf } from '../../core/members/seats.js';
import type { ClusterDriver } from '../../node/cluster-driver.js';
import type { Call, RecordedMember, ResultOf } from '../protocol/messages.js';

export function recordedMembers(driver: ClusterDriver): readonly RecordedMember[] | undefined {
  const map = driver.map();
  return map?.roster.map((node) => ({
    id: node.id,
    seat: seatOf(node),
    runs: runs(driver, node.id),
    cannotWrite: driver.whyCannotWrite(node.id),
    votes: map.voters.some(({ id }) => id === node.id),
    replicas: replicasOn(node.id, map),
  }));
}

/** Begins a removal, or reports how far it has got. */
export async function serveRemoval(
  driver: ClusterDriver,
  { members, force }: Call<'remove'>,
  isSuspect: (id: NodeId) => boolean,
): Promise<ResultOf<Call<'remove'>>> {
  await driver.execute({ kind: 'read-map' });
  const map = driver.map();
  if (!map) throw new EngramError('not_ready', `Node ${driver.card.id} has not joined the cluster yet.`);
  const ids = [...new Set(members.map((name) => memberNamed(name, map)))];
  const isRunning = (id: NodeId): boolean => runs(driver, id);
  checkRemoval(map, ids, isRunning, force);
  // A removal cannot be undone, and a suspicion is soon decided either way.
  if (neededButDown(map, ids, (id) => isRunning(id) && !isSuspect(id)).length > 0)
    return { ids, waitsFor: 'members that are suspected of having failed' };
  await Promise.all(ids.map((node) => driver.execute({ kind: 'decommission', node, force: true })));
  // Until then, the former voters are needed too.
  const isSettled = driver.core?.chosen?.previousVoters === undefined;
  return { ids, waitsFor: removalWaitsFor(driver.map()!, ids, isRunning) ?? (isSettled ? undefined : 'the voters') };
}

const runs = (driver: ClusterDriver, id: NodeId): boolean => driver.core?.isAlive(id) === true;
