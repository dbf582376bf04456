/** What `remember` stores when it repeats a statement: the next version of that memory, which loses nothing of the earlier ones. */
import { metadataKeys } from '@engram/memory/internal/choices';
import { earlierMax, earlierVersionsOf, isPinOf } from '../corrections.js';
import type { Project } from '../origins.js';
import { textKey, type Copy } from '../repeats/copies.js';
import { previousVersionOf } from '../repeats/repeated-versions.js';
import { unlessBug, type MemoryReads } from '../repeats/search.js';
import { isMarked } from '../repeats/marks.js';
import { areOneStatement, isStatement, statementIn, type Statement } from '../repeats/statements.js';
import { statementOf, taskWordsLabel, taskWordsOf } from '../repeats/task-words.js';
import { tagsMax } from './correction-tags.js';

const pinsFollowedMax = 50;

/**
 * The current versions of the memory that a statement repeats, latest first. One without a time may also repeat an event: the latest,
 * because events at two times are two memories.
 */
export async function versionsRepeatedBy(
  statement: Statement,
  known: readonly Copy[],
  get: MemoryReads['get'],
  project: Project | undefined,
): Promise<Copy[]> {
  const stated = new Map<Copy, Statement>();
  for (const copy of known.toSorted((a, b) => b.storedAtMs - a.storedAtMs)) {
    const said = await beforePinning(copy, get);
    if (isStatement(said)) stated.set(copy, statementIn(said));
  }
  const equalTo = (wanted: Statement): Copy[] =>
    [...stated.keys()].filter((copy) => areOneStatement(stated.get(copy)!, wanted, project));
  const equal = equalTo(statement);
  if (equal.length > 0 || statement.whenMs !== undefined) return equal;
  const times = [...new Set([...stated.values()].flatMap(({ whenMs }) => whenMs ?? []))].sort((a, b) => b - a);
  return times.map((whenMs) => equalTo({ ...statement, whenMs })).find(({ length }) => length > 0) ?? [];
}

/** A repeat keeps the source unless it names another, and the time of an event that is still to come. */
export function withDetailsOf(repeated: Copy | undefined, statement: Statement): Statement {
  if (repeated === undefined) return statement;
  const source = repeated.metadata?.[metadataKeys.source];
  const { whenMs = -Infinity } = statementIn(repeated);
  return {
    ...(whenMs > Date.now() && { whenMs }),
    ...statement,
    metadata: { ...(source !== undefined && { [metadataKeys.source]: source }), ...statement.metadata },
  };
}

/** The version that was pinned or unpinned to make this one, or else this one. */
export async function beforePinning(memory: Copy, get: MemoryReads['get']): Promise<Copy> {
  let version = memory;
  for (let pins = 0; pins < pinsFollowedMax && !isMarked(version) && version.whenMs !== version.storedAtMs; pins++) {
    const previous = await previousVersionOf(get, version).catch(unlessBug);
    if (previous === undefined || !isPinOf(version, previous)) break;
    version = previous;
  }
  return version;
}

/** The statement with the tags and the task words of its earlier versions, so that the same filters and questions find it. */
export function enriched(statement: Statement, earlier: readonly Copy[]): Statement {
  const all = [...(statement.tags ?? []), ...earlier.flatMap(({ tags }) => tags)];
  const tags = [...new Set(all)].slice(0, tagsMax);
  const content = earlier.reduce((text, version) => withTaskWordsOf(version.content, text), statement.content);
  return { ...statement, content, ...(tags.length > 0 && { tags }) };
}

function withTaskWordsOf(earlier: string, content: string): string {
  const own = taskWordListOf(content);
  const words = [...new Set([...own, ...taskWordListOf(earlier)])];
  // The line has a limited length, and the latest words come first.
  for (let count = words.length; count > own.length; count--) {
    const joined = `${statementOf(content)}\n${taskWordsLabel} ${words.slice(0, count).join(', ')}`;
    if (textKey(joined) === textKey(content)) return joined;
  }
  return content;
}

export function taskWordListOf(content: string): string[] {
  const words = taskWordsOf(content).split(/,|(?:^|\n)[-*] /);
  return words.map((word) => word.trim().replace(/\.$/, '')).filter((word) => word !== '');
}

/** The statement, which supersedes a memory, so that it also replaces these. */
export function alsoReplacing(statement: Statement, others: readonly Copy[]): Statement {
  const [older, ...inherited] = earlierVersionsOf(statement.metadata);
  const ids = others.map(({ id }) => id).filter((id) => id !== older);
  if (ids.length === 0) return statement;
  const earlier = [...new Set([...ids, ...inherited])].slice(0, earlierMax);
  return { ...statement, metadata: { ...statement.metadata, [metadataKeys.earlierVersions]: earlier } };
}
