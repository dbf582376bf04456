/** Finds the versions of a memory by ordinary recalls, so it works with any node and any store. */
import type { Cue } from '@engram/client';
import { metadataKeys } from '@engram/memory/internal/choices';
import { earlierVersionsOf, laterVersionFilters } from '../corrections.js';
import type { Copy } from './copies.js';
import { isStatement } from './statements.js';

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

/** The best of the hits of several recalls. Those of a cue without words have equal scores. */
export function bestOf<Each extends { readonly score: number; readonly memory: { readonly whenMs: number } }>(
  hits: readonly Each[],
  limit: number,
): Each[] {
  return hits.toSorted((a, b) => b.score - a.score || b.memory.whenMs - a.memory.whenMs).slice(0, limit);
}

export interface Found {
  readonly memories: readonly Hit[];
  readonly partial: boolean;
}

/** A recall in one space. */
export type Search<Answer extends Found = Found> = (cue: Cue, limit: number) => Promise<Answer>;

export interface MemoryReads {
  readonly get: (id: string) => Promise<Copy | undefined>;
  readonly search: Search;
}

/** The limits of successive recalls, while copies fill them. The last is the most that a node returns. */
export const windows = [25, 200, 1_000] as const;

export const versionsFollowedMax = 200;
export const callsAtOnce = 8;
/** A text is found by its beginning. */
export const cueCharactersMax = 8_000;

/** The version that has replaced a memory in the end. */
export async function latestVersionOf(search: Search, memory: Copy): Promise<Copy> {
  return (await laterVersionsOf(search, memory)).at(-1) ?? memory;
}

/** The versions that have followed a memory, in their order. Of competing corrections, the latest counts. */
export async function laterVersionsOf(search: Search, memory: Copy): Promise<Copy[]> {
  const later: Copy[] = [];
  const isNew = ({ id }: Copy): boolean => id !== memory.id && later.every((version) => version.id !== id);
  while (later.length < versionsFollowedMax) {
    const newers = await nextVersionsOf(search, later.at(-1) ?? memory);
    const [newer] = newers.filter(isNew).sort((a, b) => b.storedAtMs - a.storedAtMs);
    if (newer === undefined) break;
    later.push(newer);
  }
  return later;
}

/** The memories that supersede this one, or else the later versions behind one that is gone. */
export async function nextVersionsOf(search: Search, memory: Copy): Promise<Copy[]> {
  const direct = await correctionsOf(search, memory);
  return direct.length > 0 ? direct : versionsAfterGap(search, memory);
}

async function correctionsOf(search: Search, { id }: Copy): Promise<Copy[]> {
  const found = await search({ metadata: { [metadataKeys.supersedes]: id }, superseded: true }, 5);
  return found.memories.map(({ memory }) => memory);
}

/** The later versions of a memory whose own correction is gone, or which was replaced along with an equal statement. */
async function versionsAfterGap(search: Search, memory: Copy): Promise<Copy[]> {
  const { id } = memory;
  const inChain = laterVersionFilters(id, memory.metadata).map((metadata) =>
    search({ metadata, superseded: true }, windows[0]),
  );
  const listing = { match: { [metadataKeys.earlierVersions]: { eq: id } }, superseded: true };
  // A cluster below format 4 refuses this filter.
  const joined = isStatement(memory) ? search(listing, windows[0]).catch(unlessBug) : undefined;
  const found = await Promise.all([...inChain, joined]);
  const versions = found.flatMap((each) => each?.memories.map((hit) => hit.memory) ?? []);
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

/** Handles the failure of a search that only gives advice, so that the call itself goes ahead. */
export function unlessBug(error: Error): undefined {
  if (error.name !== 'EngramError') throw error;
}
