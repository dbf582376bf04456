/**
 * A primary that was promoted without a majority may lack committed entries. Its assignment is *provisional* until enough of the
 * earlier replicas have handed over their diverged entries: one of them then was part of every quorum.
 */
import { persist, type ReplicationContext } from './context.js';
import { countsTowardQuorum, isHolder } from './partition-assignment.js';
import type { PartitionReplica } from './partition-replica.js';

/** Must be called for each new assignment. */
export function noteProvisional(shared: ReplicationContext, copy: PartitionReplica): void {
  const entry = copy.entry!;
  const isProvisional = entry.provisional === true && isHolder(entry, shared.self.nodeId);
  const isNew = copy.isEmpty || copy.filledUnassignedIn !== undefined;
  if (entry.epoch >= (copy.filledUnassignedIn ?? 0)) copy.filledUnassignedIn = undefined;
  if (isProvisional === (copy.provisional !== undefined)) return;
  const wasReplica = !isNew && countsTowardQuorum(entry, shared.self.nodeId, shared.self.storageId);
  copy.provisional = isProvisional
    ? { since: entry.epoch, replicas: wasReplica ? entry.replicas.length : 0 }
    : undefined;
  persist(shared, copy);
}

/** Whether a replica from before the promotion has nothing that the log lacks. A later one proves nothing. */
export function hasHandedOver({ provisional, diverged }: PartitionReplica): boolean {
  return provisional !== undefined && provisional.replicas > 0 && diverged.ranges.length === 0;
}

/** The id of an empty offer which says that the replica has diverged entries that its log may have released. */
export const trimmedOfferId = 0;

/** A replica releases committed entries from its log. If those diverge, only a comparison of the stores can hand them over. */
export function hasTrimmedEntries({ provisional, diverged }: PartitionReplica): boolean {
  return provisional !== undefined && provisional.replicas > 0 && diverged.lsn === 0;
}

/** The store was found equal to that of another replica, at an entry of `epoch`. So it has nothing left to hand over. */
export function noteEqualStores(shared: ReplicationContext, copy: PartitionReplica | undefined, epoch: number): void {
  if (copy?.entry?.epoch !== epoch || copy.diverged.lsn !== 0) return;
  for (const { from, to, original, lsn } of copy.diverged.ranges)
    if (lsn === 0) copy.diverged.removeAll(original.epoch, original.seq, original.seq + to - from);
  persist(shared, copy);
}

/** Whether the log of a provisional primary has every entry that was ever committed, or that the remaining replicas have. */
export function hasRecovered(copy: PartitionReplica): boolean {
  const { reign, provisional, reappended } = copy;
  if (reign?.open !== true || !hasHandedOver(copy)) return false;
  const last = reappended.runs.at(-1);
  // A review appends a second entry after the one that it replaces.
  if (last && reign.committed < Math.min(last.at + last.to - last.from + 1, copy.lineage.seq)) return false;
  const heard =
    1 + [...reign.cursors.values()].filter((each) => each.countsTowardQuorum && each.diverged === 'none').length;
  return 2 * heard >= provisional!.replicas || heard === reign.entry.replicas.length;
}

/**
 * The first epoch whose diverged entries may have been committed. A log of a later epoch that was not provisional has all that was
 * committed before it (Raft, section 5.4.1), and its replica offers entries in order.
 */
export function firstEpochInDoubt({ provisional, lineage, reappended }: PartitionReplica): number {
  if (provisional === undefined) return Infinity;
  const epochs = [...lineage.steps, ...reappended.runs].map(({ epoch }) => epoch);
  return Math.max(0, ...epochs.filter((epoch) => epoch < provisional.since));
}
