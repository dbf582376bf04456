import { comparePositions, type EpochStart } from '../shipping/epoch-history.js';
import { highestPromise, type ReplicaReport, type ReplicaSet } from './replica-set.js';

/** What a restarted primary does. Its directory may be an older copy, so it compares its log with the others first. */
export type Resumption =
  | { readonly kind: 'wait' }
  /** Another promotion has begun since. */
  | { readonly kind: 'follow'; readonly epoch: number }
  /** It needs a promotion, which fetches the entries that it lacks. */
  | { readonly kind: 'promote' }
  | { readonly kind: 'lead'; readonly epoch: number };

export function resumptionOf(replicas: ReplicaSet, own: ReplicaReport, others: readonly ReplicaReport[]): Resumption {
  const reports = [own, ...others];
  const promised = highestPromise(reports);
  if (replicas.ownerOf(promised) !== own.id) return { kind: 'follow', epoch: promised };
  if (2 * reports.length <= replicas.ids.length) return { kind: 'wait' };
  if (!own.isVoter || promised > own.promised || replicas.mostAdvanced(own, others) !== own) return { kind: 'promote' };
  if (replicas.areAll(reports)) return { kind: 'lead', epoch: promised };
  // An absent replica may have lost entries under the next numbers, even from a start like this one. That start had other
  // witnesses, or these would know its epoch. So each witness stands for epochs of its own.
  let epoch = promised + 1;
  while (epoch % (2 * replicas.ids.length) !== 2 * replicas.ids.indexOf(others[0]!.id) || epoch === promised + 1)
    epoch++;
  return replicas.isRenewal(promised, epoch) ? { kind: 'lead', epoch } : { kind: 'promote' };
}

/** Whether this replica was the last to accept appends, and a promotion has begun since that may have been its own. */
export function wasReclaiming(replicas: ReplicaSet, own: ReplicaReport, history: readonly EpochStart[]): boolean {
  const last = history.findLast(({ epoch }) => !replicas.isInterim(epoch));
  if (!last || own.isPrimary || replicas.ownerOf(last.epoch) !== own.id) return false;
  return replicas.ownerOf(own.promised) === own.id || replicas.isInterim(own.promised);
}

/** A replica with entries that this one has synced and lost. A primary ships before its sync only behind a higher promise. */
export function witnessOfLoss(
  replicas: ReplicaSet,
  own: ReplicaReport,
  reports: readonly ReplicaReport[],
): ReplicaReport | undefined {
  if (own.isPrimary || !own.isVoter) return undefined;
  return reports.find(
    ({ position }) =>
      replicas.ownerOf(position.epoch) === own.id &&
      own.promised <= position.epoch &&
      comparePositions(position, own.position) > 0,
  );
}
