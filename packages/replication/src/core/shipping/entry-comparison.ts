/** A primary compares the last entry of a replica that attaches with its own at that position. */
import type { ReplicationContext } from './context.js';
import { fingerprintOf } from './entry-stamps.js';
import type { PartitionReplica } from './partition-replica.js';
import type { ReplicaCursor } from './primary-state.js';
import type { PositionItem } from './wire.js';

/** Returns whether the replica may follow. An entry that is not in memory is compared during the catch-up from the log. */
export function beginComparison(
  shared: ReplicationContext,
  copy: PartitionReplica,
  cursor: ReplicaCursor,
  { seq, resume }: PositionItem,
): boolean {
  const isGiven = resume?.cursor === '' && resume.at.seq === seq;
  if (isGiven && cursor.differsAt === seq && !copy.hasStore) return false;
  cursor.differsAt = undefined;
  cursor.uncompared = isGiven ? { seq, fingerprint: resume.checksum } : undefined;
  const own = copy.stamps.at(seq) ?? shared.recent.get(copy.partition, seq)?.hlc;
  return own === undefined || endComparison(shared, copy, cursor, own);
}

/** Returns whether the replica may follow. A store can be repaired meanwhile, but the readers of a log rely on its positions. */
export function endComparison(
  shared: ReplicationContext,
  { partition, lineage, hasStore }: PartitionReplica,
  cursor: ReplicaCursor,
  ownHlc: bigint,
): boolean {
  const { uncompared, node: peer } = cursor;
  cursor.uncompared = undefined;
  if (uncompared === undefined || uncompared.fingerprint === fingerprintOf(ownHlc)) return true;
  const seq = (cursor.differsAt = uncompared.seq);
  shared.effects.push({ kind: 'corrupt-entry', peer, partition, epoch: lineage.epochAt(seq), seq, differs: true });
  if (!hasStore) cursor.acked = 0;
  return hasStore;
}
