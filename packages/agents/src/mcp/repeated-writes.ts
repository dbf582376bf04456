/** What `remember` finds out about the memories that have its text, or nearly. */
import { isDeepStrictEqual } from 'node:util';
import { textStart } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import { earlierVersionsOf } from '../corrections.js';
import { originKeys, type Project } from '../origins.js';
import { closenessTo, type TermsOf } from '../repeats/close-texts.js';
import { areOfTwoProjects, copyKey, statedMs, textKey, type Copy } from '../repeats/copies.js';
import { recallDistinct } from '../repeats/distinct.js';
import { currentCopiesOf } from '../repeats/lookalikes.js';
import { relationOf } from '../repeats/projects.js';
import { cueCharactersMax, unlessBug, type Search } from '../repeats/search.js';
import type { Statement } from '../repeats/statements.js';
import { taskWordListOf } from './next-version.js';

const similarMax = 3;
const dayMs = 86_400_000;

/** The current copies that tell of the same event. None if the search fails: a further copy is better than a lost write. */
export async function knownCopies(search: Search, statement: Statement, project: Project | undefined): Promise<Copy[]> {
  const { content, whenMs, metadata = {} } = statement;
  const key = copyKey({ content, metadata });
  const copies = await currentCopiesOf(search, content).catch(unlessBug);
  return (copies ?? [])
    .filter((memory) => memory.id !== metadata[metadataKeys.supersedes] && copyKey(memory) === key)
    .filter((memory) => !areOfTwoProjects(memory, { metadata }, project))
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
  const found = await recallDistinct(search, cue, { limit: similarMax, isWanted }).catch(unlessBug);
  const memories = (found?.hits ?? []).map(({ memory }) => memory);
  return memories.filter((memory) => isWanted({ memory }));
}

/**
 * The memory that says all of the statement already, if storing it would change nothing. A statement without a time says
 * that it holds now, so only the newest memory of its space says as much: after 5 and 6, another 5 is news. So is a statement
 * after a day, for filters by time and for the time to live of a space.
 *
 * @param listNewest Lists the space by time, newest first.
 */
export async function unchangedBy(
  statement: Statement,
  known: readonly Copy[],
  listNewest: () => Promise<{ readonly memories: readonly Copy[]; readonly partial?: boolean }>,
): Promise<Copy | undefined> {
  const nowMs = Date.now();
  const { whenMs } = statement;
  const equal = known.filter((copy) => saysAll(copy, statement) && nowMs - copy.storedAtMs < dayMs);
  if (equal.length === 0) return undefined;
  if (whenMs !== undefined) return equal.find((copy) => copy.whenMs === whenMs);
  const page = await listNewest().catch(unlessBug);
  const newest = page?.partial === true ? undefined : page?.memories[0];
  return equal.find((copy) => copy.id === newest?.id && Math.abs(nowMs - copy.whenMs) < dayMs);
}

function saysAll(copy: Copy, { content, tags = [], metadata }: Statement): boolean {
  const taskWords = taskWordListOf(copy.content);
  return (
    taskWordListOf(content).every((word) => taskWords.includes(word)) &&
    tags.every((tag) => copy.tags.includes(tag)) &&
    isDeepStrictEqual(withoutLinks(copy.metadata), withoutLinks(metadata))
  );
}

const linkKeys: readonly string[] = [metadataKeys.supersedes, metadataKeys.earlierVersions, originKeys.firstVersion];

function withoutLinks(metadata: Copy['metadata'] = {}): Record<string, unknown> {
  return Object.fromEntries(Object.entries(metadata).filter(([key]) => !linkKeys.includes(key)));
}
