/** A linearizable recall of several spaces. Each partition is read on its primary, at a moment of its own within the call. */
import { EngramError } from '@engram/kernel';
import type { RecallAnswer } from '../engine/index.js';
import { checkLinearizable, withConfirmedRefusal } from './confirmed-reads.js';
import type { OperationsParts } from './request-context.js';

/**
 * Recalls from the local replicas, and responds once a quorum of each partition has confirmed that this node still was its
 * primary and has all that the recall saw.
 *
 * @throws EngramError `unavailable` without that confirmation
 */
export async function recallConfirmed(
  parts: OperationsParts,
  partitions: readonly number[],
  recall: () => Promise<RecallAnswer>,
): Promise<RecallAnswer> {
  const { cluster } = parts.router;
  const checkNoneWait = (): void => {
    if (partitions.some((partition) => parts.engine.withoutPrimary?.hasUnsent(partition)))
      throw notLinearizable('a primary has provisional writes that no quorum has yet');
  };
  checkNoneWait();
  const epochs = partitions.map((partition) => cluster.primaryIn?.(partition));
  const isConfirmed = async (partition: number, epoch: number | undefined): Promise<boolean> =>
    epoch !== undefined && (await cluster.checkEpoch?.(partition, epoch)) === true;
  const confirm = async (): Promise<void> => {
    checkLinearizable(parts);
    checkNoneWait();
    const confirmations = await Promise.all(partitions.map((partition, at) => isConfirmed(partition, epochs[at])));
    if (confirmations.includes(false)) throw notLinearizable('a majority of the replicas has not confirmed a primary');
  };
  const answer = wholeOnly(await withConfirmedRefusal(confirm, recall));
  await confirm();
  return answer;
}

/** @throws EngramError `unavailable` if the answer may lack memories */
export function wholeOnly(answer: RecallAnswer): RecallAnswer {
  if (!answer.partial) return answer;
  const [first] = answer.missing;
  throw notLinearizable(first ? `partition ${first.partition} is missing: ${first.reason}` : 'a part is missing');
}

function notLinearizable(reason: string): EngramError {
  return new EngramError('unavailable', `Cannot recall linearizably: ${reason}.`, {
    hint: 'Try again in a moment, on any node. If the error persists, look for dead nodes with `engram members`.',
    details: { retryAfterMs: 500 },
  });
}
