import type { MemoryId, SpaceId } from '@engram/kernel';
import type { Cue, Memory, MemoryStore } from '@engram/memory';
import { cueLimits } from '@engram/memory/internal/core';
import { isVersion, slotOf } from '@engram/memory/internal/node';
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

interface Found {
  readonly hits: Iterable<{ readonly memory: Memory }>;
}

/** A store, or one whose recalls wait for their turn. */
export interface PatternSources extends Pick<MemoryStore, 'patterns'> {
  recall(spaces: readonly SpaceId[], cue: Cue, options: { readonly limit: number }): Found | Promise<Found>;
}

const memoriesOf = ({ hits }: Found): Memory[] => Array.from(hits, ({ memory }) => memory);

/**
 * The topics that several hits belong to, with some of their other memories. They answer questions that need several
 * memories better than more hits do.
 */
export async function recalledPatterns(
  store: PatternSources,
  { cue }: Pick<RecallRequest, 'cue'>,
  hits: readonly RecalledMemory[],
): Promise<readonly RecalledPattern[]> {
  const bySpace = idsBySpace(hits);
  const found: (AgedPattern & { readonly space: SpaceId })[] = [];
  for (const [space, ids] of bySpace) {
    if (ids.size < hitsMin) continue;
    const ofHits = (await store.patterns(space, 'recent')).filter(({ sources }) => sources.some((id) => ids.has(id)));
    for (const pattern of await withinFilter(store, space, cue, ofHits)) found.push({ ...pattern, space });
  }
  const best = bestPatterns(found, hits);
  const ranked = new Map<SpaceId, readonly Memory[]>();
  for (const space of new Set(best.map((pattern) => pattern.space)))
    ranked.set(space, memoriesOf(await store.recall([space], cue, { limit: rankedMax })));
  return best.map(({ space, id, label, sources, strength, confidence, ageMs }) => {
    const others = ranked.get(space)!;
    // A key may have been put since it became a hit.
    const shown = new Set([...bySpace.get(space)!].map(slotOrId));
    const wanted = new Set(sources.filter((source) => !shown.has(slotOrId(source))));
    const memories = others.filter((memory) => wanted.has(memory.id)).slice(0, memoriesMax);
    return { id, label, sources, strength, confidence, space, memories, ...(ageMs !== undefined && { ageMs }) };
  });
}

/**
 * A pattern shows the ids and words of its sources, so each of them must pass the filter of the cue. One with a source beyond the
 * latest matches is left out unchecked.
 */
async function withinFilter(
  store: PatternSources,
  space: SpaceId,
  cue: Cue,
  patterns: readonly AgedPattern[],
): Promise<readonly AgedPattern[]> {
  const { text: _text, embedding: _embedding, superseded: _superseded, ...filter } = cue;
  const isSet = (part: unknown): boolean => typeof part === 'number' || Object.keys(part ?? {}).length > 0;
  if (patterns.length === 0 || !Object.values(filter).some(isSet)) return patterns;
  const found = await store.recall([space], { ...filter, superseded: true }, { limit: cueLimits.limitMax });
  const passing = new Set(memoriesOf(found).map(({ id }) => id));
  return patterns.filter(({ sources }) => sources.every((id) => passing.has(id)));
}

/** The patterns that fit these hits best. Nodes choose from their own in this way, and then one node from theirs. */
export function bestPatterns<Pattern extends Pick<RecalledPattern, 'id' | 'sources' | 'space'>>(
  patterns: readonly Pattern[],
  hits: readonly RecalledMemory[],
): Pattern[] {
  const bySpace = idsBySpace(hits);
  return patterns
    .flatMap((pattern) => {
      const ids = bySpace.get(pattern.space);
      const shared = pattern.sources.filter((id) => ids?.has(id)).length;
      // A large topic has some hits by chance.
      return shared < hitsMin ? [] : [{ pattern, weight: shared / Math.sqrt(pattern.sources.length) }];
    })
    .sort((a, b) => b.weight - a.weight || (keyOf(a.pattern) < keyOf(b.pattern) ? -1 : 1))
    .slice(0, patternsMax)
    .map(({ pattern }) => pattern);
}

const slotOrId = (id: MemoryId): MemoryId => (isVersion(id) ? slotOf(id) : id);

/** Equal memories in two spaces have patterns with equal ids. */
const keyOf = ({ id, space }: Pick<RecalledPattern, 'id' | 'space'>): string => `${id} ${space}`;

function idsBySpace(hits: readonly RecalledMemory[]): ReadonlyMap<SpaceId, ReadonlySet<MemoryId>> {
  const bySpace = new Map<SpaceId, Set<MemoryId>>();
  for (const { memory } of hits)
    bySpace.set(memory.space, (bySpace.get(memory.space) ?? new Set<MemoryId>()).add(memory.id));
  return bySpace;
}
