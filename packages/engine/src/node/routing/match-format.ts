import { EngramError } from '@engram/kernel';
import type { MemoryFilter } from '@engram/memory';
import type { RequestContext } from './request-context.js';

/** From this format on, every node of a cluster knows `match`. */
const matchFormat = 4;

/**
 * Refuses `match` for every space alike, whichever node has it. A forwarded request was checked by its sender, whose map may be newer.
 *
 * @throws EngramError `precondition_failed` while the cluster may have a node of an earlier release
 */
export function checkMatchIsKnown(
  { parts, isOfClient }: Pick<RequestContext, 'parts' | 'isOfClient'>,
  { match }: MemoryFilter,
): void {
  if (!isOfClient || Object.keys(match ?? {}).length === 0) return;
  const map = parts.router.cluster.map();
  if (map === undefined || (map.format?.number ?? 1) >= matchFormat) return;
  throw new EngramError('precondition_failed', `A filter with match needs cluster format ${matchFormat}.`, {
    hint: 'Upgrade every node, then run `engram upgrade finalize`.',
  });
}
