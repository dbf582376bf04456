/** Which of the memories that a forget or a correction leaves are named to the agent, and for which it is offered a call. */
import { earlierVersionsOf } from '../corrections.js';
import { withDerivedMemories } from '../derived-memories.js';
import { inBatches } from '@engram/common/in-batches';
import { isStoredIn, personal, projectMetadata, type Project } from '../origins.js';
import { areOfTwoProjects, isPersonal, projectIdOf, type Copy } from '../repeats/copies.js';
import { callsAtOnce, unlessBug, type MemoryReads } from '../repeats/search.js';
import { areOneStatement, isStatement, statementIn } from '../repeats/statements.js';

/** Another project's memory has nothing to do with this one, unless one of the two holds in every project. */
export function isInReach(other: Copy, target: Copy, project: Project | undefined): boolean {
  return isPersonal(target) || isPersonal(other) || !areOfTwoProjects(other, target, project);
}

/**
 * The copies that say what an ended memory said, in the caller's project. A copy is left out if forgetting it would take
 * another text along.
 *
 * @param copies Current memories.
 * @param ended What counted until the call. After the forget of an outdated version, its text may be the present value.
 */
export async function safeToForget(
  reads: MemoryReads,
  copies: readonly Copy[],
  ended: readonly Copy[],
  project: Project | undefined,
): Promise<Copy[]> {
  const isOwn = (copy: Copy): boolean =>
    projectIdOf(copy) === personal || (project ? isStoredIn(project, copy) : projectIdOf(copy) === undefined);
  const outdated = copies.filter(
    (copy) =>
      isStatement(copy) &&
      isOwn(copy) &&
      ended.some((memory) => areOneStatement(statementIn(copy), statementIn(memory), project)),
  );
  const isSafe = await inBatches(outdated, callsAtOnce, (copy) => hasOneText(reads, copy, project).catch(unlessBug));
  return outdated.filter((_, at) => isSafe[at] === true);
}

/**
 * The correction of a personal memory also outdates the project's own copy. A forget does not, because it may narrow a rule to
 * this project.
 */
export function endedByCorrecting(corrected: Copy, project: Project | undefined): Copy[] {
  if (projectIdOf(corrected) !== personal) return [corrected];
  return [corrected, { ...corrected, metadata: { ...corrected.metadata, ...projectMetadata(project) } }];
}

/** Whether all its earlier versions are repeats and pins, so that its forget takes no other text along. */
async function hasOneText(reads: MemoryReads, copy: Copy, project: Project | undefined): Promise<boolean> {
  if (earlierVersionsOf(copy.metadata).length === 0) return true;
  const going = await withDerivedMemories(reads, copy.id, project);
  const ids = new Set(going.map(({ id }) => id));
  return going.every(({ metadata }) => earlierVersionsOf(metadata).every((id) => ids.has(id)));
}
