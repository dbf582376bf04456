import { personal, projectMetadata, type Project } from '../origins.js';

const forEveryProject =
  /^\s*(?:in|for|across) (?:every|all|any)(?: of)?(?: my| our)? (?:projects?|repos?|repositor(?:y|ies))\s?[,:]/i;

/** The project of a new memory. It is the personal one if a tag or the first words of the text ask for that. */
export function newOrigin(
  content: string,
  tags: readonly string[],
  project: Project | undefined,
): Record<string, string> {
  const isPersonal = tags.includes(personal) || (project !== undefined && forEveryProject.test(content.slice(0, 64)));
  return projectMetadata(isPersonal ? { name: personal, ids: [personal] } : project);
}
