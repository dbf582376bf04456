/** Finds the copies of a text and their corrections by ordinary recalls, so it works with any node and any store. */
import type { Cue } from '@engram/client';
import { textStart } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/choices';
import { standingOf, textKey, type Copy, type Correction, type Standing } from './copies.js';

export interface Hit {
  readonly memory: Copy;
  readonly score: number;
  readonly confidence: number;
  readonly context?: boolean;
}

export interface Found {
  readonly memories: readonly Hit[];
  readonly partial: boolean;
}

/** A recall in one space. */
export type Search<Answer extends Found = Found> = (cue: Cue, limit: number) => Promise<Answer>;

/** The limits of successive recalls, while copies fill them. The last is the most that a node returns. */
export const windows = [25, 200, 1_000] as const;

/** Up to this many memories, asking for the correction of each is cheaper than a second ranking. */
const askedSinglyMax = 16;
const callsAtOnce = 8;
/** A text is found by its beginning. */
export const cueCharactersMax = 8_000;

/** Calls `work` for each item, a few at a time. */
export async function inBatches<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += callsAtOnce)
    results.push(...(await Promise.all(items.slice(at, at + callsAtOnce).map(work))));
  return results;
}

/** Finds the corrections of memories that a recall of `cue` with `superseded` and `limit` has returned. */
export function correctionFinder(
  search: Search,
  cue: Cue,
  limit: number,
): (memories: readonly Copy[]) => Promise<Correction[]> {
  let current: Promise<ReadonlySet<string>> | undefined;
  let asked = 0;
  return async (memories) => {
    asked += memories.length;
    if (asked > askedSinglyMax)
      current ??= search(cue, limit).then((found) => new Set(found.memories.map(({ memory }) => memory.id)));
    const uncorrected = await current;
    const corrections = await inBatches(
      memories.filter(({ id }) => !uncorrected?.has(id)),
      async (older) => {
        const found = await search({ metadata: { [metadataKeys.supersedes]: older.id }, superseded: true }, 5);
        return found.memories.map(({ memory: newer }) => ({ older, newer }));
      },
    );
    return corrections.flat();
  };
}

export interface Copies {
  readonly copies: readonly (Standing & { readonly memory: Copy })[];
  /** False if there may be more. */
  readonly isComplete: boolean;
}

/**
 * The memories that have this text, also superseded ones.
 *
 * @param known One of them, which is included even if no recall finds it.
 */
export async function copiesOf(search: Search, content: string, known?: Copy): Promise<Copies> {
  const key = textKey(content);
  const cue = { text: textStart(content.trim(), cueCharactersMax) };
  for (let step = 0; ; step++) {
    const limit = windows[step]!;
    const found =
      cue.text === '' ? { memories: [], partial: false } : await search({ ...cue, superseded: true }, limit);
    const memories = found.memories.map(({ memory }) => memory).filter((memory) => textKey(memory.content) === key);
    // Copies differ in score by their tags and neighbours, so they need not be next to each other.
    const mayBeMore = found.memories.length === limit && memories.length > (step === 0 ? 1 : limit / 4);
    if (mayBeMore && step < windows.length - 1) continue;
    if (known && !memories.some(({ id }) => id === known.id)) memories.push(known);
    const corrections = await correctionFinder(search, cue, limit)(memories);
    return {
      copies: memories.map((memory) => ({ memory, ...standingOf(memory, corrections) })),
      isComplete: !mayBeMore && !found.partial,
    };
  }
}
