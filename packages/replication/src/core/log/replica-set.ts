import type { NodeId } from '@engram/kernel';
import { comparePositions, type Position } from '../shipping/epoch-history.js';
import type { AckLevel, PartitionAssignment } from '../shipping/partition-assignment.js';

/** What a replica of a log tells the others about itself. */
export interface ReplicaReport {
  readonly id: NodeId;
  /** Absent until the replica has joined the log. */
  readonly logId?: string | undefined;
  /** The replica that its options name as the first primary. */
  readonly founder: NodeId;
  readonly promised: number;
  readonly position: Position;
  readonly committed: number;
  readonly isPrimary: boolean;
  /** False from the loss of its disk until it has caught up: it may lack entries that it has acknowledged. */
  readonly isVoter: boolean;
  /** Whether it follows a primary, is one, or is becoming one. */
  readonly hasPrimary: boolean;
  /** Whether it would promote itself. */
  readonly isCandidate: boolean;
  /** Whether it cannot write, or cannot call a majority. It could then not open an interim epoch. */
  readonly isImpaired?: boolean;
  /** Whether its latest writes were so fast that a primary with a slow disk may hand over to it. */
  readonly hasFastDisk?: boolean;
  /** The position up to which it drops its entries. */
  readonly trimmed?: number;
  /** How far it lets a local trim of another replica go, if the request has asked. */
  readonly trimmable?: number | undefined;
  /** Whether its disk refuses entries. */
  readonly isFull?: boolean;
  /** What its disk has left for the log, if the request has asked. */
  readonly roomBytes?: number | undefined;
  /** The position of the local cursor that the request has named. */
  readonly cursor?: number | undefined;
}

/** The state with which an empty directory joins a log. */
export type Admission = Pick<ReplicaReport, 'logId' | 'promised' | 'isVoter'>;

/** All disks have this id. A new disk is recognised by being empty, and then asks for an `Admission`. */
export const storageId = 'log';

const epochsPerTerm = 64;
/** Each epoch below this one is a whole term. Logs without replicas and directories of format 1 have those. */
const firstSharedEpoch = 65_536;
const termOf = (epoch: number): number => (epoch < firstSharedEpoch ? epoch : Math.floor(epoch / epochsPerTerm));

/**
 * The fixed replicas of a log, and the rules by which one of them becomes the primary without a coordinator.
 *
 * A promotion wins a term, which is a run of consecutive epochs. Each term belongs to one replica, so two promotions never open the
 * same epoch. A replica's terms are in turn regular and interim. The primary of an interim term accepts no appends, and only ships
 * its log to a candidate that is behind.
 */
export class ReplicaSet {
  readonly ids: readonly NodeId[];

  constructor(ids: readonly NodeId[]) {
    this.ids = ids.toSorted();
  }

  ownerOf(epoch: number): NodeId | undefined {
    return epoch > 0 ? this.ids[(termOf(epoch) - 1) % this.ids.length] : undefined;
  }

  isInterim(epoch: number): boolean {
    return Math.floor((termOf(epoch) - 1) / this.ids.length) % 2 === 1;
  }

  /** Whether its primary may open the next epoch unasked. It has every committed entry, and no other replica's epoch lies between. */
  canRenew(epoch: number): boolean {
    return termOf(epoch + 1) === termOf(epoch);
  }

  /** Whether a promise is one that the primary of `epoch` has made itself, within its term. */
  isRenewal(epoch: number, promised: number): boolean {
    return promised > epoch && termOf(promised) === termOf(epoch);
  }

  /** The first epoch of the following term, which belongs to another replica. */
  afterTerm(epoch: number): number {
    return epoch < firstSharedEpoch ? epoch + 1 : (termOf(epoch) + 1) * epochsPerTerm;
  }

  /** The epoch that begins the first term of this replica and kind above all that are promised. */
  nextEpoch(id: NodeId, reports: readonly ReplicaReport[], isInterim: boolean): number {
    let epoch = Math.max(firstSharedEpoch, (Math.floor(highestPromise(reports) / epochsPerTerm) + 1) * epochsPerTerm);
    while (this.ownerOf(epoch) !== id || this.isInterim(epoch) !== isInterim) epoch += epochsPerTerm;
    return epoch;
  }

  assignment(epoch: number): PartitionAssignment {
    const replicas = this.ids.map((node) => ({ node, storageId }));
    return { partition: 0, epoch, primary: this.ownerOf(epoch)!, replicas };
  }

  /** Whether the most advanced of these replicas has every committed entry that still exists. */
  canElect(reports: readonly ReplicaReport[]): boolean {
    return this.areAll(reports) || 2 * reports.filter(({ isVoter }) => isVoter).length > this.ids.length;
  }

  /**
   * Whether a promotion may go on with the replicas that it has fenced. A replica that has reported entries which their own primary
   * lacks must be among them, because that primary's disk may have gone back in time. A full or impaired one cannot be waited for.
   */
  areFencedEnough(fenced: readonly ReplicaReport[], surveyed: readonly ReplicaReport[]): boolean {
    const isFenced = (id: NodeId | undefined): boolean => fenced.some((one) => one.id === id);
    const isMissed = ({ id, position, isFull, isImpaired }: ReplicaReport): boolean =>
      !isFenced(id) &&
      !isFull &&
      !isImpaired &&
      isFenced(this.ownerOf(position.epoch)) &&
      fenced.every((one) => comparePositions(position, one.position) > 0);
    return this.canElect(fenced) && !surveyed.some(isMissed);
  }

  /** Leaves out the impaired replicas beside the candidate, as if they were down, if the others have every committed entry. */
  withoutImpaired(candidate: NodeId, fenced: readonly ReplicaReport[]): readonly ReplicaReport[] {
    const able = fenced.filter(({ id, isImpaired }) => id === candidate || !isImpaired);
    return this.canElect(able) ? able : fenced;
  }

  /** Whether an append at this level is acknowledged before it is committed. */
  isBelowQuorum(level: AckLevel): boolean {
    return (level === 'local' && this.ids.length > 1) || (level === 'replica' && this.ids.length > 3);
  }

  areAll(reports: readonly ReplicaReport[]): boolean {
    return reports.length === this.ids.length;
  }

  /** The candidate, unless another replica is ahead of it. */
  mostAdvanced(candidate: ReplicaReport, reports: readonly ReplicaReport[]): ReplicaReport {
    return reports.reduce((best, one) => (comparePositions(one.position, best.position) > 0 ? one : best), candidate);
  }

  /**
   * An empty directory may replace one that had promised an epoch. Only the candidate of that epoch is sure to know it, so all
   * replicas must report. Without a `logId`, this replica is the one to create the log. Undefined while it has to wait.
   */
  admit(id: NodeId, reports: readonly ReplicaReport[]): Admission | undefined {
    if (!this.areAll(reports)) return undefined;
    const logIds = new Set(reports.flatMap(({ logId }) => logId ?? []));
    if (logIds.size > 1 || (logIds.size === 0 && reports.some(({ founder }) => founder !== id))) return undefined;
    const promised = highestPromise(reports);
    return { logId: [...logIds][0], promised, isVoter: promised === 0 };
  }
}

export function highestPromise(reports: readonly ReplicaReport[]): number {
  return Math.max(0, ...reports.map(({ promised }) => promised));
}
