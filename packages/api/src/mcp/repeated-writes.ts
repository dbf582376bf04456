/** What `remember` and `forget` do about the copies of a text. */
import { isDeepStrictEqual } from 'node:util';
import { textStart } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/choices';
import { earlierVersionsOf } from '../corrections.js';
import { closenessTo, type TermsOf } from '../repeats/close-texts.js';
import {
  areOfTwoProjects,
  byEvent,
  dayMs,
  hasOnlyTags,
  holdsBeyond,
  projectIdOf,
  recordOf,
  statedMs,
  textKey,
  type Copy,
  type Correction,
} from '../repeats/copies.js';
import { personal, type Project } from '../origins.js';
import { relationOf } from '../repeats/projects.js';
import { recallDistinct } from '../repeats/distinct.js';
import { copiesOf, cueCharactersMax, latestVersionOf, type Search } from '../repeats/search.js';
import { taskWordsOf } from '../repeats/task-words.js';

/** What an agent wants to have remembered. */
export interface Statement {
  readonly content: string;
  readonly tags?: readonly string[];
  readonly whenMs?: number;
  readonly metadata?: Copy['metadata'];
}

const similarMax = 3;

/** The copies that count and tell of the same event. None if the search fails: a further copy is better than a lost write. */
export async function knownCopies(
  search: Search,
  { content, whenMs, metadata }: Statement,
  project: Project | undefined,
): Promise<Copy[]> {
  const found = await copiesOf(search, content, undefined, project).catch(unlessBug);
  return (found?.copies ?? [])
    .filter(({ memory, correctedBy }) => correctedBy === undefined && memory.id !== metadata?.[metadataKeys.supersedes])
    .map(({ memory }) => memory)
    .filter((memory) => recordOf(memory) === recordOf({ ...(metadata && { metadata }) }))
    .filter((memory) => !areOfTwoProjects(memory, { ...(metadata && { metadata }) }))
    .filter((memory) => whenMs === undefined || (statedMs(memory) ?? whenMs) === whenMs);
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
  const found = await recallDistinct(search, cue, { limit: similarMax, isWanted, project }).catch(unlessBug);
  return (found?.hits ?? []).flatMap(({ copies, correctedBy }) =>
    correctedBy === undefined && copies.every(({ id }) => !replaced.includes(id))
      ? (copies.find((memory) => isWanted({ memory })) ?? [])
      : [],
  );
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

export function unlessBug(error: Error): undefined {
  if (error.name !== 'EngramError') throw error;
}

/**
 * Whether storing the statement would add nothing to this copy. After a day it does add something: that it still holds,
 * which counts for filters by time and for the time to live of a space.
 */
export function saysAll(copy: Copy, { content, tags = [], whenMs, metadata = {} }: Statement, nowMs: number): boolean {
  return (
    nowMs - copy.storedAtMs < dayMs &&
    (whenMs === undefined ? Math.abs(nowMs - copy.whenMs) < dayMs : whenMs === copy.whenMs) &&
    tags.every((tag) => copy.tags.includes(tag)) &&
    ['', taskWordsOf(copy.content)].includes(taskWordsOf(content)) &&
    [...Object.keys(metadata), metadataKeys.expiresAt].every((key) =>
      isDeepStrictEqual(copy.metadata?.[key], metadata[key]),
    )
  );
}

/** How many further copies of its text a correction replaces. 0 if the search fails. */
export async function copiesReplaced(
  search: Search,
  correction: Correction,
  project: Project | undefined,
): Promise<number> {
  const { older, newer } = correction;
  const found = await copiesOf(search, older.content, older, project).catch(unlessBug);
  return (found?.copies ?? []).filter(
    ({ memory, isReplaced, correctedBy }) => isReplaced && correctedBy === newer.id && memory.id !== older.id,
  ).length;
}

/** The copies that are forgotten with a memory, and those that stay because they have other tags or another project, or are personal. */
export async function copiesToForget(
  search: Search,
  target: Copy,
  tags: readonly string[],
): Promise<{ readonly going: readonly Copy[]; readonly kept: readonly Copy[]; readonly isComplete: boolean }> {
  const { copies, isComplete } = await copiesOf(search, target.content, target);
  const isTarget = ({ memory }: { readonly memory: Copy }): boolean => memory.id === target.id;
  const isCorrected = copies.find(isTarget)!.correctedBy !== undefined;
  // A text that was stated again after its correction is another version than the corrected one.
  const version = copies.filter(
    ({ memory, correctedBy }) => (correctedBy !== undefined) === isCorrected && recordOf(memory) === recordOf(target),
  );
  const others = byEvent(version, ({ memory }) => memory)
    .find((event) => event.some(isTarget))!
    .filter((copy) => !isTarget(copy))
    .map(({ memory }) => memory);
  const allowed = [...target.tags, ...tags];
  const goes = (copy: Copy): boolean =>
    hasOnlyTags(copy, allowed) &&
    [undefined, projectIdOf(target)].includes(projectIdOf(copy)) &&
    (!holdsBeyond(copy, target) || tags.includes(personal));
  return { going: others.filter(goes), kept: others.filter((copy) => !goes(copy)), isComplete };
}
