/** The acknowledgement level that the policy of a space names, where the nodes may be too few for it. */
import { EngramError, type SpaceId } from '@engram/kernel';
import type { CommitLog } from './commit-log.js';
import type { AckLevel } from './engine-types.js';

type Levels = Pick<CommitLog, 'checkLevel' | 'defaultLevel' | 'isReplicated'>;

/** The level of a write that names none. @throws EngramError that names the policy, if it cannot be met */
export function levelOfPolicy(log: Levels, space: SpaceId, partition: number, ack: AckLevel | undefined): AckLevel {
  const refusal = ack && refusalOf(log, partition, ack);
  if (!refusal) return ack ?? log.defaultLevel;
  const { field: _, ...details } = refusal.details;
  throw new EngramError(
    refusal.code,
    `Space ${space} has the policy ack=${ack}, which cannot be met: ${refusal.message}`,
    {
      hint: `Change the policy with \`engram spaces set ${space} --ack default\`, or add nodes.`,
      details: { ...details, space, policy: `ack=${ack}` },
      cause: refusal,
    },
  );
}

/** The level of a change of the policy. One that cannot be met must not stand in the way of its own change. */
export function levelOfPolicyChange(log: Levels, partition: number, ack: AckLevel | undefined): AckLevel {
  return lastingLevel(log, ack === undefined || refusalOf(log, partition, ack) ? log.defaultLevel : ack);
}

/** Raises a level to one that survives a failover. Writes that replace a value need it, because they are dropped if they diverge. */
export function lastingLevel(log: Levels, level: AckLevel = log.defaultLevel): AckLevel {
  return log.isReplicated && level !== 'all' ? 'quorum' : level;
}

function refusalOf(log: Levels, partition: number, ack: AckLevel): EngramError | undefined {
  try {
    log.checkLevel(ack, partition);
    return undefined;
  } catch (error) {
    if (error instanceof EngramError) return error;
    throw error;
  }
}
