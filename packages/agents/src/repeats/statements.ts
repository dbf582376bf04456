/**
 * A statement is a memory that the tool `remember` has stored. Equal statements of one project are one memory.
 *
 * The id says that a memory is a statement. Metadata could not: corrections inherit it, and programs copy it into records of their own.
 */
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import { isStoredIn, originKeys, personal, type Project } from '../origins.js';
import { ownerOf } from '../owners.js';
import { copyKey, ownMetadataOf, projectIdOf, type Copy } from './copies.js';
import { isGeneratedId, isMarked, markOf, marks } from './marks.js';

/** What tells statements apart. */
export interface Statement extends Pick<Copy, 'content' | 'metadata'> {
  /** Of a stored one. An agent is shown no owner on its own. */
  readonly owner?: string | undefined;
  readonly tags?: readonly string[];
  /** Only if the agent has given a time. */
  readonly whenMs?: number;
}

/** Releases up to 0.7.0 set no mark. Their statements can be told from other records only in a project. */
export function isStatement(memory: Copy): boolean {
  if (isMarked(memory)) return true;
  const { id, metadata = {} } = memory;
  return (
    isGeneratedId(id) &&
    metadata[originKeys.remembered] === true &&
    !(metadataKeys.key in metadata) &&
    ownMetadataOf(memory).length === 0
  );
}

/** What the agent has said. A memory without a time has that of its storing. */
export function statementIn(memory: Copy): Statement {
  const { id, content, tags, whenMs, storedAtMs, metadata } = memory;
  const isEvent = isMarked(memory) ? markOf(id) === marks.event : whenMs !== storedAtMs;
  return { content, tags, owner: ownerOf(memory), ...(isEvent && { whenMs }), ...(metadata && { metadata }) };
}

/**
 * A source or an expiry does not tell statements apart. Where no project is recorded, the tags name it, so they must be
 * equal, and "I" may be another person for each key.
 *
 * @param project That of the caller, which may have had several ids.
 */
export function areOneStatement(a: Statement, b: Statement, project: Project | undefined): boolean {
  return (
    copyKey(a) === copyKey(b) &&
    a.whenMs === b.whenMs &&
    a.owner === b.owner &&
    areOfOneProject(a, b, project) &&
    (projectIdOf(a) !== undefined || subjectsOf(a) === subjectsOf(b))
  );
}

/** Without the caller's project, only the clone tells two repositories apart that have had the same path. */
function areOfOneProject(a: Statement, b: Statement, project: Project | undefined): boolean {
  const own = [a, b].filter((each) => project !== undefined && isStoredIn(project, each));
  if (own.length > 0) return own.length === 2;
  if (projectIdOf(a) !== projectIdOf(b)) return false;
  return projectIdOf(a) === personal || a.metadata?.[originKeys.clone] === b.metadata?.[originKeys.clone];
}

function subjectsOf({ tags = [] }: Statement): string {
  return JSON.stringify([...new Set(tags)].filter((tag) => tag !== pinnedTag).sort());
}

/** The others among the current memories that are one with this. Agents that speak at the same moment miss each other's write. */
export function rivalsOf(memory: Copy, current: readonly Copy[], project: Project | undefined): Copy[] {
  if (!isMarked(memory) || !current.some(({ id }) => id === memory.id)) return [];
  const statement = statementIn(memory);
  return current.filter(
    (other) => other.id !== memory.id && isMarked(other) && areOneStatement(statementIn(other), statement, project),
  );
}
