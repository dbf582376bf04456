import { isStoredIn, originKeys, personal, projectMetadata, type Project } from '../origins.js';
import { projectIdOf, type Copy } from '../repeats/copies.js';

const forEveryProject =
  /^\s*(?:in|for|across) (?:every|all|any)(?: of)?(?: my| our)? (?:projects?|repos?|repositor(?:y|ies))\s?[,:]/i;

const isForEveryProject = (content: string): boolean => forEveryProject.test(content.slice(0, 64));

/** What a correction does not inherit: its clone, and an id that the checkout has left. */
export function correctionOrigin(older: Copy, project: Project | undefined): Record<string, string | string[]> {
  if (project?.clone === undefined || !isStoredIn(project, older)) return {};
  return project.ids.includes(projectIdOf(older) as string)
    ? { [originKeys.clone]: project.clone.id }
    : projectMetadata(project);
}

/**
 * The project of a new memory. It is the personal one if a tag or the first words of the text ask for that.
 *
 * @param before The text that it corrects. Words that this had already ask for nothing.
 */
export function newOrigin(
  content: string,
  tags: readonly string[],
  project: Project | undefined,
  before = '',
): Record<string, string | string[]> {
  const isPersonal = tags.includes(personal) || (isForEveryProject(content) && !isForEveryProject(before));
  return projectMetadata(isPersonal ? { name: personal, ids: [personal] } : project);
}
