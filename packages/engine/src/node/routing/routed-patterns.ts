import { EngramError, type ErrorCode, type SpaceId } from '@engram/kernel';
import type { AgedPattern } from '../../core/patterns/consolidation-record.js';
import { patternOf } from '../messages/from-message.js';
import type { EarlierPatterns, PatternsOptions } from '../patterns/consolidator.js';
import type { RequestContext } from './request-context.js';

const unanswered: ReadonlySet<ErrorCode> = new Set(['unavailable', 'deadline_exceeded'] as const);
/** A node that is cut off takes the others for alive for a long time, so it does not wait long for them. */
const cutOffBudgetMs = 250;

/** Reads the patterns of a space like its memories. If no replica answers, those that this node has heard of will do. */
export async function patterns(
  context: RequestContext,
  space: SpaceId,
  limit: number,
  options: PatternsOptions,
): Promise<readonly AgedPattern[]> {
  const { engine, requests, router, gossipedPatterns } = context.parts;
  const current = options.current === true || context.mustSeeWrites(space);
  const { onEarlier } = options;
  const gossiped = (): EarlierPatterns | undefined => (current ? undefined : gossipedPatterns?.(space));
  const answerWith = (earlier: EarlierPatterns): readonly AgedPattern[] => {
    context.mayBeStale('no replica of the space has responded');
    onEarlier?.(earlier.ageMs);
    return earlier.patterns.slice(0, limit);
  };
  const partition = router.partitionOf(space);
  const isUnavailable =
    router.chooseRoute(partition, 'read', context.consistencyFor({ operation: 'patterns' })).kind === 'unavailable';
  const isCutOff = router.cluster.hasQuorum?.() === false && !router.hasReplica(partition);
  const atHand = isUnavailable || isCutOff ? gossiped() : undefined;
  // The router would wait for a replica to return.
  if (atHand !== undefined && isUnavailable) return answerWith(atHand);
  try {
    return await context.read(
      { operation: 'patterns', kind: 'read', space, ...(atHand && { budgetMs: context.budgetMs(cutOffBudgetMs) }) },
      {
        local: () => engine.patterns(space, limit, { current, onEarlier }),
        remote: async (node, deadlineMs, staleReason) => {
          const request = { memorySpace: space, limit, current };
          const call = context.reading(deadlineMs, staleReason);
          const { patterns: found, ageMs } = await requests.forward(node, 'listPatterns', request, call);
          if (ageMs !== undefined) onEarlier?.(ageMs);
          return found.map((pattern) => ({ ...patternOf(pattern), ...(ageMs !== undefined && { ageMs }) }));
        },
      },
    );
  } catch (error) {
    const earlier = error instanceof EngramError && unanswered.has(error.code) ? gossiped() : undefined;
    if (earlier === undefined) throw error;
    return answerWith(earlier);
  }
}
