/** A recall in which a text takes one place, and comes after its correction. */
import type { Cue } from '@engram/client';
import { textStart } from '@engram/kernel';
import type { Project } from '../origins.js';
import { groupBy } from '../group-by.js';
import { byEvent, copyKey, projectIdOf, standingOf, textKey, type Copy, type Correction } from './copies.js';
import { correctionFinder, cueCharactersMax, windows, type Found, type Hit, type Search } from './search.js';
import { hasTaskWords, statementOf } from './task-words.js';

/** The best hit of a text, with the copy that stands for all of them. */
export interface DistinctHit extends Hit {
  /** All that were found, `memory` first. */
  readonly copies: readonly Copy[];
  readonly correctedBy?: string;
}

export interface Distinct<Answer> {
  readonly hits: readonly DistinctHit[];
  /** That of the last recall. */
  readonly answer: Answer;
  /** Copies and superseded memories filled the largest recall, so other matches may be missing. */
  readonly isCrowded: boolean;
}

export interface DistinctOptions {
  readonly limit: number;
  /** That of the reader. A correction reaches the copies under all its ids. */
  readonly project?: Project | undefined;
  /** How many hits are looked at in any case, at most 1000. @default twice the limit */
  readonly candidates?: number;
  /** Whether a hit is worth a place, given the better ones that have one, and all that were found. */
  readonly isWanted: (hit: Hit, chosen: readonly Hit[], found: readonly Hit[]) => boolean;
}

export async function recallDistinct<Answer extends Found>(
  search: Search<Answer>,
  cue: Cue,
  options: DistinctOptions,
): Promise<Distinct<Answer>> {
  const limits = windows.filter((limit) => limit >= (options.candidates ?? 2 * options.limit));
  for (let step = 0; ; step++) {
    const limit = limits[step]!;
    // Only the superseded copy of a text leads to the correction of the others.
    const answer = await search({ ...cue, superseded: true }, limit);
    const found = answer.memories;
    const named = found.filter((hit) => hasTaskWords(hit.memory.content) && options.isWanted(hit, [], found));
    const hits = await choose(
      found,
      alsoByStatement(search, named, correctionsFor(search, cue, limit, found)),
      options,
    );
    const last = found[limit - 1];
    const mayBeMore = last !== undefined && options.isWanted(last, hits, found);
    const isShort = new Set(hits.map(({ memory }) => copyKey(memory))).size < options.limit;
    const isCut = mayBeMore && (isShort || hits.some(({ copies }) => copies.length > (step === 0 ? 1 : limit / 4)));
    if (!isCut || step === limits.length - 1) return { hits, answer, isCrowded: isCut && isShort };
  }
}

type FindCorrections = (copies: readonly Copy[]) => Promise<Correction[]>;

/** A cue may have found a copy by the words of its tasks, which the copy that was superseded lacks. */
function alsoByStatement(search: Search, named: readonly Hit[], byCue: FindCorrections): FindCorrections {
  if (named.length === 0) return byCue;
  const limits = windows.filter((each) => each > 2 * named.length || each === windows.at(-1));
  const byStatement = withOtherCopies(search, beginnings(named), limits, byCue);
  return (copies) => (named.some(({ memory }) => copies.includes(memory)) ? byStatement : byCue)(copies);
}

/** Finds the corrections of the copies of a text, also if the filters of the cue leave out the copy that was superseded. */
function correctionsFor(search: Search, cue: Cue, limit: number, found: readonly Hit[]): FindCorrections {
  const ofFound = correctionFinder(search, cue, limit, found);
  const { text, ...filters } = cue;
  if (Object.keys(filters).length === 0) return ofFound;
  // All texts share one recall without the filters: with a reranker, one for each would take seconds.
  const words = text?.trim() ? text : beginnings(found);
  if (words.trim() === '') return ofFound;
  const limits = windows.filter((each) => (words === text ? each >= limit : each > limit || each === windows.at(-1)));
  return withOtherCopies(search, words, limits, ofFound);
}

/** Adds the corrections of the further copies that a recall of these words finds. */
function withOtherCopies(
  search: Search,
  words: string,
  limits: readonly number[],
  ofFound: FindCorrections,
): FindCorrections {
  const unfiltered = async (size: number) => {
    const { memories } = await search({ text: words, superseded: true }, size);
    return {
      memories: memories.map(({ memory }) => ({ memory, key: textKey(memory.content) })),
      correctionsOf: correctionFinder(search, { text: words }, size, memories),
    };
  };
  const recalls: ReturnType<typeof unfiltered>[] = [];
  return async (copies) => {
    const key = textKey(copies[0]!.content);
    const ids = new Set(copies.map(({ id }) => id));
    for (let step = 0; ; step++) {
      const size = limits[step]!;
      const { memories, correctionsOf } = await (recalls[step] ??= unfiltered(size));
      const same = memories.filter((each) => each.key === key).map(({ memory }) => memory);
      const others = same.filter(({ id }) => !ids.has(id));
      const mayBeMore =
        memories.length === size && (same.length - others.length < ids.size || memories.at(-1)!.key === key);
      if (!mayBeMore || step === limits.length - 1)
        return [...(await ofFound(copies)), ...(await correctionsOf(others))];
    }
  };
}

/** A cue that finds the copies of these hits. */
export function beginnings(hits: readonly Pick<Hit, 'memory'>[]): string {
  const share = Math.floor(cueCharactersMax / hits.length) - 1;
  return [...new Set(hits.map(({ memory }) => textStart(statementOf(memory.content).trim(), share)))].join('\n');
}

/** Further events with the words of a better hit, and texts that were corrected elsewhere, only get spare places. */
async function choose(
  found: readonly Hit[],
  correctionsOf: (memories: readonly Copy[]) => Promise<Correction[]>,
  { limit, isWanted, project }: DistinctOptions,
): Promise<DistinctHit[]> {
  const chosen: DistinctHit[] = [];
  const spare: DistinctHit[] = [];
  const texts = groupBy(found, ({ memory }) => copyKey(memory));
  // Context comes last, because it depends on which matches have a place.
  for (const text of texts.toSorted(([a], [b]) => Number(a!.context ?? false) - Number(b!.context ?? false))) {
    if (chosen.length === limit && text[0]!.context !== true) continue;
    if (!text.some((hit) => isWanted(hit, chosen, found))) continue;
    const corrections = await correctionsOf(text.map(({ memory }) => memory));
    const standing = text
      .map((hit) => ({ ...hit, ...standingOf(hit.memory, corrections, project) }))
      .filter((hit) => !hit.isReplaced && (hit.context !== true || isWanted(hit, chosen, found)));
    if (standing.length === 0) continue;
    const current = standing.filter(({ correctedBy }) => correctedBy === undefined);
    const events = byEvent(current.length > 0 ? current : standing, ({ memory }) => memory).map(merged);
    if (current.length > 0) chosen.push(events.shift()!);
    spare.push(...events);
  }
  const isCorrected = ({ correctedBy }: DistinctHit): number => Number(correctedBy !== undefined);
  const byRank = (a: DistinctHit, b: DistinctHit): number => isCorrected(a) - isCorrected(b) || b.score - a.score;
  return [...chosen.sort(byRank), ...spare.sort(byRank)].slice(0, limit).sort(byRank);
}

/**
 * The copy with the most tags stands for the others, because forgetting or correcting it reaches the most of them. Neither
 * reaches another project, so it is one of the project of the best hit.
 */
function merged(hits: readonly (Hit & Pick<DistinctHit, 'correctedBy'>)[]): DistinctHit {
  const isOfBest = (copy: Copy): number => Number(projectIdOf(copy) === projectIdOf(hits[0]!.memory));
  const copies = hits
    .map(({ memory }) => memory)
    .sort((a, b) => isOfBest(b) - isOfBest(a) || b.tags.length - a.tags.length || b.whenMs - a.whenMs);
  return { ...hits[0]!, memory: copies[0]!, copies };
}
