import type { MemoryId, SpaceId } from '@engram/kernel';
import type { Memory, MemoryStore } from '@engram/memory';
import type { AgedPattern } from '../../core/patterns/consolidation-record.js';
import type { RecalledMemory, RecallRequest } from './gather-recall.js';

/** A topic that several hits of a recall belong to. */
export interface RecalledPattern
  extends Pick<AgedPattern, 'id' | 'label' | 'sources' | 'strength' | 'confidence' | 'ageMs'> {
  readonly space: SpaceId;
  /** Other memories of the topic, those first that fit the cue best. */
  readonly memories: readonly Memory[];
}

/** More of them add less than the next hits would. */
const patternsMax = 2;
const memoriesMax = 3;
/** A topic with one hit says nothing about the cue. */
const hitsMin = 2;
/** Further hits among which the other memories of a topic are looked for. */
const rankedMax = 200;

/**
 * The topics that several hits belong to, with some of their other memories. They answer questions that need several
 * memories better than more hits do.
 */
export async function recalledPatterns(
  store: Pick<MemoryStore, 'patterns' | 'recall'>,
  { cue }: Pick<RecallRequest, 'cue'>,
  hits: readonly RecalledMemory[],
): Promise<readonly RecalledPattern[]> {
  const found: { readonly space: SpaceId; readonly pattern: AgedPattern; readonly weight: number }[] = [];
  const bySpace = new Map<SpaceId, Set<MemoryId>>();
  for (const { memory } of hits)
    bySpace.set(memory.space, (bySpace.get(memory.space) ?? new Set<MemoryId>()).add(memory.id));
  for (const [space, ids] of bySpace) {
    if (ids.size < hitsMin) continue;
    for (const pattern of await store.patterns(space, 'recent')) {
      const shared = pattern.sources.filter((id) => ids.has(id)).length;
      // A large topic has some hits by chance.
      if (shared >= hitsMin) found.push({ space, pattern, weight: shared / Math.sqrt(pattern.sources.length) });
    }
  }
  found.sort((a, b) => b.weight - a.weight || (a.pattern.id < b.pattern.id ? -1 : 1));
  const ranked = new Map<SpaceId, readonly Memory[]>();
  return found.slice(0, patternsMax).map(({ space, pattern: { id, label, sources, strength, confidence, ageMs } }) => {
    const others =
      ranked.get(space) ?? store.recall([space], cue, { limit: rankedMax }).hits.map(({ memory }) => memory);
    ranked.set(space, others);
    const wanted = new Set(sources.filter((source) => !bySpace.get(space)!.has(source)));
    const memories = others.filter((memory) => wanted.has(memory.id)).slice(0, memoriesMax);
    return { id, label, sources, strength, confidence, space, memories, ...(ageMs !== undefined && { ageMs }) };
  });
}
