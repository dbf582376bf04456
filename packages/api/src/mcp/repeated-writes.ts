/** What `remember` and `forget` do about the copies of a text. */
import { isDeepStrictEqual } from 'node:util';
import { metadataKeys } from '@engram/memory/choices';
import { byEvent, dayMs, hasOnlyTags, statedMs, type Copy } from '../repeats/copies.js';
import { copiesOf, type Search } from '../repeats/search.js';

/** What an agent wants to have remembered. */
export interface Statement {
  readonly content: string;
  readonly tags?: readonly string[];
  readonly whenMs?: number;
  readonly metadata?: Copy['metadata'];
}

/** The copies that count and tell of the same event. None if the search fails: a further copy is better than a lost write. */
export async function knownCopies(search: Search, { content, whenMs, metadata }: Statement): Promise<Copy[]> {
  const found = await copiesOf(search, content).catch((error: Error) => {
    if (error.name !== 'EngramError') throw error;
  });
  return (found?.copies ?? [])
    .filter(({ memory, correctedBy }) => correctedBy === undefined && memory.id !== metadata?.[metadataKeys.supersedes])
    .map(({ memory }) => memory)
    .filter((memory) => whenMs === undefined || (statedMs(memory) ?? whenMs) === whenMs);
}

/**
 * Whether storing the statement would add nothing to this copy. After a day it does add something: that it still holds,
 * which counts for filters by time and for the time to live of a space.
 */
export function saysAll(copy: Copy, { tags = [], whenMs, metadata = {} }: Statement, nowMs: number): boolean {
  return (
    nowMs - copy.storedAtMs < dayMs &&
    (whenMs === undefined ? Math.abs(nowMs - copy.whenMs) < dayMs : whenMs === copy.whenMs) &&
    tags.every((tag) => copy.tags.includes(tag)) &&
    [...Object.keys(metadata), metadataKeys.expiresAt].every((key) =>
      isDeepStrictEqual(copy.metadata?.[key], metadata[key]),
    )
  );
}

/** The copies that are forgotten with a memory, and those that stay because they have other tags. */
export async function copiesToForget(
  search: Search,
  target: Copy,
  tags: readonly string[],
): Promise<{ readonly going: readonly Copy[]; readonly kept: readonly Copy[]; readonly isComplete: boolean }> {
  const { copies, isComplete } = await copiesOf(search, target.content, target);
  const isTarget = ({ memory }: { readonly memory: Copy }): boolean => memory.id === target.id;
  const isCorrected = copies.find(isTarget)!.correctedBy !== undefined;
  // A text that was stated again after its correction is another version than the corrected one.
  const version = copies.filter(({ correctedBy }) => (correctedBy !== undefined) === isCorrected);
  const others = byEvent(version, ({ memory }) => memory)
    .find((event) => event.some(isTarget))!
    .filter((copy) => !isTarget(copy))
    .map(({ memory }) => memory);
  const allowed = [...target.tags, ...tags];
  return {
    going: others.filter((copy) => hasOnlyTags(copy, allowed)),
    kept: others.filter((copy) => !hasOnlyTags(copy, allowed)),
    isComplete,
  };
}
