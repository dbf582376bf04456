/**
 * A project opts out by a memory in the space, so that it holds for every machine, covers what is stored already, and is in
 * exports and backups. The memory lists *marks*: the ids of projects and clones.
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
