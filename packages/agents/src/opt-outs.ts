/**
 * A project opts out by a memory in the space, so that it holds for every machine, covers what is stored already, and is in
 * exports and backups. The memory lists *marks*: the ids of projects and clones. It is a setting, so no forget by filter matches it.
 */
import { originKeys, personal, type Project } from './origins.js';

export const optOutPrefix = 'engram-opt-out.';

interface Described {
  readonly metadata?: Readonly<Record<string, unknown>> | undefined;
}

/** Whether the opt-out covers any of the marks. */
export function covers({ metadata }: Described, marks: readonly unknown[]): boolean {
  const covered = metadata?.[originKeys.optedOut];
  return Array.isArray(covered) && marks.some((mark) => covered.includes(mark));
}

/** Without those of what is around it. */
export function ownMarksOf({ ids, clone }: Project): string[] {
  return [...new Set([...ids.filter((id) => id !== personal), ...(clone ? [clone.id] : [])])];
}

export function marksOfProject(project: Project | undefined): string[] {
  return project === undefined ? [] : [...ownMarksOf(project), ...(project.within ?? [])];
}

export function marksOfMemory({ metadata = {} }: Described): unknown[] {
  return [originKeys.project, originKeys.clone, originKeys.within].flatMap((key) => metadata[key] ?? []);
}

/**
 * Whether a correction that is written in an opted-out place is seen elsewhere. It keeps the origin of the memory that it corrects,
 * because hiding it would take both versions from the other projects.
 *
 * @param marks Those of the writer's place.
 */
export async function escapesOptOut(
  correction: Described,
  marks: readonly string[],
  loadOptOuts: () => Promise<readonly Described[]>,
): Promise<boolean> {
  const recorded = marksOfMemory(correction);
  if (marks.every((mark) => recorded.includes(mark))) return false;
  const optOuts = await loadOptOuts();
  return optOuts.some((optOut) => covers(optOut, marks)) && !optOuts.some((optOut) => covers(optOut, recorded));
}

/** Lists a space in the order of its ids. Undefined stands for the caller's usual space. */
export type ListPage<Memory> = (
  space: string | undefined,
  after: string,
  limit: number,
) => Promise<{ readonly memories: readonly Memory[]; readonly next?: string | undefined }>;

/** Its opt-outs hold in every space, including those that a project begins to use later. */
export const spaceOfOptOuts = 'default';

/** The opt-outs of some spaces, and those that hold everywhere. */
export async function optOutsFor<Memory extends { readonly id: string }>(
  list: ListPage<Memory>,
  spaces: readonly (string | undefined)[],
): Promise<Memory[]> {
  const all = new Set([...spaces, spaceOfOptOuts]);
  return (await Promise.all([...all].map((each) => optOutsIn(list, each)))).flat();
}

/** None if the space does not exist, or the caller may not read it. A space without any costs one seek. */
export async function optOutsIn<Memory extends { readonly id: string }>(
  list: ListPage<Memory>,
  space: string | undefined,
): Promise<Memory[]> {
  const found: Memory[] = [];
  try {
    for (let after: string | undefined = optOutPrefix, limit = 2; after?.startsWith(optOutPrefix); limit = 32) {
      const page = await list(space, after, limit);
      found.push(...page.memories.filter(({ id }) => id.startsWith(optOutPrefix)));
      after = page.next;
    }
  } catch (error) {
    // The client has a class of errors of its own.
    const { code } = error as { readonly code?: unknown };
    if (code !== 'space_not_found' && code !== 'forbidden') throw error;
  }
  return found;
}
