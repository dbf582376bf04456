/** Which of the memories that a forget or a correction leaves are named to the agent, and for which it is offered a call. */
import { earlierVersionsOf } from '../corrections.js';
import { isStoredIn, personal, type Project } from '../origins.js';
import { areOfTwoProjects, isPersonal, projectIdOf, type Copy } from '../repeats/copies.js';
import { areOneStatement, isStatement, statementIn } from '../repeats/statements.js';

/** Another project's memory has nothing to do with this one, unless this one holds in every project. */
export function isInReach(other: Copy, target: Copy, project: Project | undefined): boolean {
  return isPersonal(target) || !areOfTwoProjects(other, target, project);
}

/**
 * The copies that say what an ended memory said, in the caller's project. A copy with an earlier version is left out, because
 * forgetting it would bring that back.
 *
 * @param copies Current memories.
 * @param ended What counted until the call. After the forget of an outdated version, its text may be the present value.
 */
export function safeToForget(copies: readonly Copy[], ended: readonly Copy[], project: Project | undefined): Copy[] {
  const isOwn = (copy: Copy): boolean =>
    projectIdOf(copy) === personal || (project ? isStoredIn(project, copy) : projectIdOf(copy) === undefined);
  return copies.filter(
    (copy) =>
      isStatement(copy) &&
      isOwn(copy) &&
      earlierVersionsOf(copy.metadata).length === 0 &&
      ended.some((memory) => areOneStatement(statementIn(copy), statementIn(memory), project)),
  );
}
