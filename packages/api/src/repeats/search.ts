/** Finds the copies of a text and their corrections by ordinary recalls, so it works with any node and any store. */
import type { Cue } from '@engram/client';
import { textStart } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/choices';
import { earlierVersionsOf, laterVersionFilters } from '../corrections.js';
import { inBatches } from '../in-batches.js';
import type { Project } from '../origins.js';
import { groupBy } from '../group-by.js';
import { standingOf, textKey, type Copy, type Correction, type Standing } from './copies.js';
import { statementOf } from './task-words.js';

export interface Hit {
  readonly memory: Copy;
  readonly score: number;
  readonly confidence: number;
  readonly context?: boolean;
  /** The share of its evidence that `score` has, if that was lowered for the kind of its source. */
  readonly sourceShare?: number;
}

/** The score with a share of the evidence. A score is e / (e + h) for the evidence e. */
export const scaled = (score: number, share: number): number => (share * score) / (1 - (1 - share) * score);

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
/** Of the copies of a text, this many are checked for a version behind a forgotten one. */
const acrossGapsMax = 4;
const versionsFollowedMax = 200;
export const callsAtOnce = 8;
/** A text is found by its beginning. */
export const cueCharactersMax = 8_000;

/** Finds the corrections of memories that a recall of `cue` with `superseded` and `limit` has returned as `found`. */
export function correctionFinder(
  search: Search,
  cue: Cue,
  limit: number,
  found: readonly Hit[],
): (memories: readonly Copy[]) => Promise<Correction[]> {
  // The versions of a memory tend to match the same cue, which saves asking for them.
  const olderOf = ({ metadata }: Copy): unknown => metadata?.[metadataKeys.supersedes];
  const known = groupBy(
    found.map(({ memory }) => memory),
    olderOf,
  );
  const newersOf = new Map(known.map((newers) => [olderOf(newers[0]!), newers]));
  let current: Promise<ReadonlySet<string>> | undefined;
  let asked = 0;
  return async (memories) => {
    asked += memories.filter(({ id }) => !newersOf.has(id)).length;
    if (asked > askedSinglyMax)
      current ??= search(cue, limit).then((answer) => new Set(answer.memories.map(({ memory }) => memory.id)));
    const uncorrected = await current;
    const corrections = await inBatches(memories, callsAtOnce, async (older, at) => {
      const direct = newersOf.get(older.id) ?? (uncorrected?.has(older.id) ? [] : await correctionsOf(search, older));
      const newers = direct.length > 0 || at >= acrossGapsMax ? direct : await versionsAfterGap(search, older);
      return newers.map((newer) => ({ older, newer }));
    });
    return corrections.flat();
  };
}

/** The version that has replaced a memory in the end. Of competing corrections, the latest counts. */
export async function latestVersionOf(search: Search, memory: Copy): Promise<Copy> {
  const seen = new Set([memory.id]);
  for (let version = memory; ; ) {
    const direct = await correctionsOf(search, version);
    const newers = direct.length > 0 ? direct : await versionsAfterGap(search, version);
    const [newer] = newers.filter(({ id }) => !seen.has(id)).sort((a, b) => b.storedAtMs - a.storedAtMs);
    if (newer === undefined || seen.size === versionsFollowedMax) return version;
    seen.add((version = newer).id);
  }
}

async function correctionsOf(search: Search, { id }: Copy): Promise<Copy[]> {
  const found = await search({ metadata: { [metadataKeys.supersedes]: id }, superseded: true }, 5);
  return found.memories.map(({ memory }) => memory);
}

/** The later versions of a memory whose own correction was forgotten or has expired. */
async function versionsAfterGap(search: Search, { id, metadata }: Copy): Promise<Copy[]> {
  const filters = laterVersionFilters(id, metadata);
  const found = await Promise.all(filters.map((each) => search({ metadata: each, superseded: true }, windows[0])));
  const versions = found.flatMap(({ memories }) => memories.map(({ memory }) => memory));
  return versions.filter((version) => earlierVersionsOf(version.metadata).includes(id));
}

/** Asks for each recall only once. */
export function remembering<Answer extends Found>(search: Search<Answer>): Search<Answer> {
  const answers = new Map<string, Promise<Answer>>();
  return (cue, limit) => {
    const key = JSON.stringify([cue, limit]);
    if (!answers.has(key)) answers.set(key, search(cue, limit));
    return answers.get(key)!;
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
export async function copiesOf(search: Search, content: string, known?: Copy, project?: Project): Promise<Copies> {
  const key = textKey(content);
  const cue = { text: textStart(statementOf(content).trim(), cueCharactersMax) };
  for (let step = 0; ; step++) {
    const limit = windows[step]!;
    const found =
      cue.text === '' ? { memories: [], partial: false } : await search({ ...cue, superseded: true }, limit);
    const memories = found.memories.map(({ memory }) => memory).filter((memory) => textKey(memory.content) === key);
    // Copies differ in score by their tags and neighbours, so they need not be next to each other.
    const mayBeMore = found.memories.length === limit && memories.length > (step === 0 ? 1 : limit / 4);
    if (mayBeMore && step < windows.length - 1) continue;
    if (known && !memories.some(({ id }) => id === known.id)) memories.push(known);
    const corrections = await correctionFinder(search, cue, limit, found.memories)(memories);
    return {
      copies: memories.map((memory) => ({ memory, ...standingOf(memory, corrections, project) })),
      isComplete: !mayBeMore && !found.partial,
    };
  }
}
