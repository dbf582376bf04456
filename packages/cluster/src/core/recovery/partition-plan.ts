/** What becomes of each partition in a recovery, of stopped servers or of running library nodes. */
import type { NodeId } from '@engram/kernel';
import { replicasOf, type PartitionPlacement } from '@engram/placement/core';

/** The last entry of a replica, and the highest epoch that it knows. */
export interface ReplicaEnd {
  readonly epoch: number;
  readonly seq: number;
  readonly promised: number;
}

/**
 * What is left of a partition, as far as the survivors know.
 *
 * - `whole`: every acknowledged write is there. Its primary is left, or so many replicas that one of them has each write.
 * - `behind`: writes that were acknowledged last may be missing.
 * - `gone`: no replica is left.
 */
export interface PartitionOutlook {
  readonly partition: number;
  readonly state: 'whole' | 'behind' | 'gone';
  /** How many replicas are left, and how many there were. */
  readonly left: number;
  readonly copies: number;
  /** The last entry that is left. */
  readonly end: Pick<ReplicaEnd, 'epoch' | 'seq'> | undefined;
}

export interface PartitionPlan {
  /** The very object that was passed, if nothing has to change. */
  readonly placement: PartitionPlacement;
  readonly outlook: PartitionOutlook;
}

export interface PlanTerms {
  /** Whether a node of the map is left, with the disk that the map names. */
  isLeft(node: NodeId): boolean;
  /** Whether the surviving primaries hold leases. They keep their roles then. */
  readonly arePrimariesAtWork: boolean;
  /** A learner or a former replica may have the most. For memories it must not lead, because forgotten ones could return. */
  readonly mayFormerReplicaLead: boolean;
}

type SurveyedEnd = ReplicaEnd & { readonly hasEntries?: boolean };

/**
 * Epoch and position identify an entry. If the lost nodes have used an epoch of the recovered cluster, the replicas differ
 * unnoticed after an undo. A replica refuses a step above `growingStepMax`, also from 0, so this leaves room for 256 recoveries.
 */
export const missedEpochsMax = 2 ** 14;

const noReplica: SurveyedEnd = { epoch: 0, seq: 0, promised: 0 };

/**
 * Each partition is led by the replica that has the most, in an epoch far above all that are known.
 *
 * @param survivors The replicas of each node that is left, by partition.
 */
export function planPartitions(
  table: readonly PartitionPlacement[],
  survivors: ReadonlyMap<NodeId, ReadonlyMap<number, SurveyedEnd>>,
  { isLeft, arePrimariesAtWork, mayFormerReplicaLead }: PlanTerms,
): readonly PartitionPlan[] {
  const ids = [...survivors.keys()];
  const load = new Map(ids.map((id) => [id, 0]));
  return table.map((placement, partition) => {
    const endOf = (id: NodeId): SurveyedEnd => survivors.get(id)?.get(partition) ?? noReplica;
    const replicas = replicasOf(placement);
    const left = replicas.filter(isLeft);
    const candidates = mayFormerReplicaLead ? ids.filter((id) => endOf(id).hasEntries || left.includes(id)) : left;
    const ranked = candidates.toSorted(
      (a, b) => endOf(b).epoch - endOf(a).epoch || endOf(b).seq - endOf(a).seq || load.get(a)! - load.get(b)!,
    );
    const [best] = ranked;
    const end = best && endOf(best);
    const isOutdated =
      end &&
      mayFormerReplicaLead &&
      !arePrimariesAtWork &&
      (end.hasEntries ? end.epoch : end.promised) > placement.epoch;
    const isWhole = !isOutdated && (isLeft(placement.primary) || 2 * left.length > replicas.length);
    const outlook: PartitionOutlook = {
      partition,
      state: end === undefined ? 'gone' : isWhole ? 'whole' : 'behind',
      left: left.length,
      copies: replicas.length,
      end: end && { epoch: end.epoch, seq: end.seq },
    };
    const keepsPrimary = arePrimariesAtWork && isLeft(placement.primary);
    if (keepsPrimary && left.length === replicas.length && (!placement.moving || isLeft(placement.moving.to)))
      return { placement, outlook };
    const primary = keepsPrimary ? placement.primary : (best ?? leastLoaded(load));
    load.set(primary, load.get(primary)! + 1);
    const epoch = Math.max(placement.epoch, ...ids.map((id) => endOf(id).promised)) + missedEpochsMax;
    const followers = (mayFormerReplicaLead ? left : ranked).filter((id) => id !== primary);
    return { placement: { epoch, primary, followers }, outlook };
  });
}

function leastLoaded(load: ReadonlyMap<NodeId, number>): NodeId {
  return [...load].reduce((least, each) => (each[1] < least[1] ? each : least))[0];
}
