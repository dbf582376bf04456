/** What `remember` finds out about the memories that have its text, or nearly. */
import { isDeepStrictEqual } from 'node:util';
import { textStart } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/choices';
import { earlierVersionsOf } from '../corrections.js';
import type { Project } from '../origins.js';
import { closenessTo, type TermsOf } from '../repeats/close-texts.js';
import { areOfTwoProjects, copyKey, hasOnlyTags, statedMs, textKey, type Copy } from '../repeats/copies.js';
import { recallDistinct } from '../repeats/distinct.js';
import { currentCopiesOf } from '../repeats/lookalikes.js';
import { relationOf } from '../repeats/projects.js';
import { cueCharactersMax, latestVersionOf, unlessBug, type Search } from '../repeats/search.js';

/** What an agent wants to have remembered. */
export interface Statement {
  readonly content: string;
  readonly tags?: readonly string[];
  readonly whenMs?: number;
  readonly metadata?: Copy['metadata'];
}

const similarMax = 3;
const dayMs = 86_400_000;

/** The current copies that tell of the same event. None if the search fails: a further copy is better than a lost write. */
export async function knownCopies(search: Search, { content, whenMs, metadata = {} }: Statement): Promise<Copy[]> {
  const key = copyKey({ content, metadata });
  const copies = await currentCopiesOf(search, content).catch(unlessBug);
  return (copies ?? [])
    .filter((memory) => memory.id !== metadata[metadataKeys.supersedes] && copyKey(memory) === key)
    .filter((memory) => !areOfTwoProjects(memory, { metadata }))
    .filter((memory) => whenMs === undefined || (statedMs(memory) ?? whenMs) === whenMs);
}

/** The other current memories with the text of one that is corrected. None if the search fails. */
export async function copiesLeftBy(search: Search, corrected: Copy): Promise<Copy[]> {
  const copies = await currentCopiesOf(search, corrected.content).catch(unlessBug);
  return (copies ?? []).filter(({ id }) => id !== corrected.id);
}

/** The current memories that say nearly the same, and that the statement may outdate. None if the search fails. */
export async function similarMemories(
  search: Search,
  statement: Statement,
  project: Project | undefined,
  termsOf: TermsOf,
): Promise<Copy[]> {
  const { content, metadata } = statement;
  const [isClose, key, replaced] = [closenessTo(content, termsOf), textKey(content), earlierVersionsOf(metadata)];
  const isWanted = ({ memory }: { readonly memory: Copy }): boolean =>
    !replaced.includes(memory.id) &&
    (!areOfTwoProjects(memory, { ...(metadata && { metadata }) }) ||
      (project !== undefined && relationOf(memory, project) !== 'other')) &&
    isClose(memory.content) &&
    textKey(memory.content) !== key;
  const cue = { text: textStart(content.trim(), cueCharactersMax) };
  const found = await recallDistinct(search, cue, { limit: similarMax, isWanted }).catch(unlessBug);
  const memories = (found?.hits ?? []).map(({ memory }) => memory);
  return memories.filter((memory) => isWanted({ memory }));
}

/** What a correction supersedes. `overtaken` is a later version that its writer has not seen. */
export interface Target {
  readonly id: string;
  /** The version whose tags and metadata the correction takes over. */
  readonly older: Copy;
  readonly overtaken?: Copy;
}

/** A correction of an outdated version replaces the latest one, unless that was made for other tags. */
export async function targetOf(search: Search, named: Copy, content: string, tags: readonly string[]): Promise<Target> {
  const latest = await latestVersionOf(search, named);
  if (latest === named) return { id: named.id, older: named };
  // A repetition, which then finds the correction that it has made.
  if (textKey(latest.content) === textKey(content) && earlierVersionsOf(latest.metadata)[0] === named.id)
    return { id: named.id, older: named };
  const older = tags.length === 0 || hasOnlyTags(latest, [...tags, ...named.tags]) ? latest : named;
  return { id: older.id, older, overtaken: latest };
}

/**
 * The memory that this very call has stored before, if storing it again would change nothing. A statement without a time says
 * that it holds now, so it repeats only the newest memory of its space: after 5 and 6, another 5 is news. So is a statement
 * after a day, for filters by time and for the time to live of a space.
 *
 * @param listNewest Lists the space by time, newest first.
 */
export async function repeatedBy(
  { content, tags = [], whenMs, metadata = {} }: Statement,
  known: readonly Copy[],
  listNewest: () => Promise<{ readonly memories: readonly Copy[]; readonly partial?: boolean }>,
): Promise<Copy | undefined> {
  const nowMs = Date.now();
  const equal = known.filter(
    (copy) =>
      copy.content === content &&
      isDeepStrictEqual(new Set(copy.tags), new Set(tags)) &&
      isDeepStrictEqual({ ...copy.metadata }, metadata) &&
      nowMs - copy.storedAtMs < dayMs,
  );
  if (equal.length === 0) return undefined;
  if (whenMs !== undefined) return equal.find((copy) => copy.whenMs === whenMs);
  // The place of a correction in its history does not depend on its time.
  if (metadataKeys.supersedes in metadata) return equal[0];
  const page = await listNewest().catch(unlessBug);
  const newest = page?.partial === true ? undefined : page?.memories[0];
  return equal.find((copy) => copy.id === newest?.id && Math.abs(nowMs - copy.whenMs) < dayMs);
}
