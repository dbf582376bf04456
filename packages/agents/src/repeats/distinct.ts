/** A recall in which the copies of one text do not crowd out the others. Every copy that it finds is shown, or counted in a hit. */
import type { Cue } from '@engram/client';
import { metadataKeys } from '@engram/memory/internal/choices';
import { groupBy } from '@engram/common/group-by';
import { copyKey, projectIdOf, statedMs, type Copy } from './copies.js';
import { windows, type Found, type Hit, type Search } from './search.js';
import { isGeneratedId } from './marks.js';

export interface DistinctHit extends Hit {
  /** All memories that were found with this text, `memory` among them. */
  readonly copies: readonly Copy[];
}

export interface Distinct<Answer> {
  readonly hits: readonly DistinctHit[];
  /** That of the last recall. */
  readonly answer: Answer;
  /** Copies filled the largest recall, so other matches may be missing. */
  readonly isCrowded: boolean;
}

export interface DistinctOptions {
  readonly limit: number;
  /** Whether a hit is worth a place, given the better ones that have one, and all that were found. */
  readonly isWanted: (hit: Hit, chosen: readonly Hit[], found: readonly Hit[]) => boolean;
}

export async function recallDistinct<Answer extends Found>(
  search: Search<Answer>,
  cue: Cue,
  options: DistinctOptions,
): Promise<Distinct<Answer>> {
  const limits = windows.filter((limit) => limit >= 2 * options.limit);
  for (let step = 0; ; step++) {
    const limit = limits[step]!;
    const answer = await search(cue, limit);
    const found = answer.memories;
    const hits = choose(found, options);
    const last = found[limit - 1];
    const mayBeMore = last !== undefined && options.isWanted(last, hits, found);
    const isShort = new Set(hits.map(({ memory }) => copyKey(memory))).size < options.limit;
    const isCut = mayBeMore && (isShort || hits.some(({ copies }) => copies.length > (step === 0 ? 1 : limit / 4)));
    if (!isCut || step === limits.length - 1) return { hits, answer, isCrowded: isCut && isShort };
  }
}

/** Each text gets a place first. Copies that differ from its first hit in what a reader sees get the places that are left. */
function choose(found: readonly Hit[], { limit, isWanted }: DistinctOptions): DistinctHit[] {
  if (!found.some((hit) => isWanted(hit, [], found))) return [];
  const chosen: DistinctHit[] = [];
  const spare: DistinctHit[] = [];
  const texts = groupBy(found, ({ memory }) => copyKey(memory));
  // Context comes last, because it depends on which matches have a place.
  for (const text of texts.toSorted(([a], [b]) => Number(a!.context ?? false) - Number(b!.context ?? false))) {
    if (chosen.length === limit && text[0]!.context !== true) continue;
    if (!text.some((hit) => isWanted(hit, chosen, found))) continue;
    const wanted = text.filter((hit) => hit.context !== true || isWanted(hit, chosen, found));
    const copies = wanted.map(({ memory }) => memory);
    const [first, ...others] = groupBy(wanted, ({ memory }) => detailsOf(memory)).map((equal) => ({
      ...equal[0]!,
      memory: latestOf(equal),
      copies,
    }));
    chosen.push(first!);
    spare.push(...others);
  }
  const byScore = (a: Hit, b: Hit): number => b.score - a.score;
  return [...chosen.sort(byScore), ...spare.sort(byScore)].slice(0, limit).sort(byScore);
}

/** What a reader can tell two copies apart by. */
function detailsOf(memory: Copy): string {
  const { id, tags, metadata = {} } = memory;
  return JSON.stringify([
    isGeneratedId(id) ? '' : id,
    tags.toSorted(),
    statedMs(memory),
    projectIdOf(memory),
    metadata[metadataKeys.writtenBy],
    metadata[metadataKeys.source],
    metadata[metadataKeys.expiresAt],
  ]);
}

function latestOf(hits: readonly Hit[]): Copy {
  return hits.map(({ memory }) => memory).reduce((latest, next) => (next.whenMs > latest.whenMs ? next : latest));
}
