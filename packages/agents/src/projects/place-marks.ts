/**
 * `engram store` and imports assign no project, so their memories are found from every project alike. They record the marks of the
 * place that they ran in, so that an opt-out of that place covers them, whether it comes before or after.
 */
import { marksOfMemory } from '../opt-outs.js';
import { originKeys, personal, projectMetadata } from '../origins.js';
import type { Terminal } from '@engram/terminal';
import { homeOf } from '@engram/terminal/home-paths';
import { directoryOfClient, projectOf } from './project.js';

type Metadata = Readonly<Record<string, unknown>>;

/** The marks of the repository of a folder. If that is in none, or absent, they are those of the folder and of the working directory. */
export async function marksOfPlace(cli: Terminal, folder?: string): Promise<string[]> {
  const marks = new Set<string>();
  for (const directory of [folder, directoryOfClient(cli.env) ?? cli.directory]) {
    if (directory === undefined) continue;
    // A repository that the user may not read is not one of their projects.
    const project = await projectOf(directory, homeOf(cli.env)).catch(() => undefined);
    if (project === undefined) continue;
    if (!project.ids.includes(personal))
      for (const mark of marksOfMemory({ metadata: projectMetadata(project) })) marks.add(String(mark));
    if (project.clone !== undefined) break;
  }
  return [...marks];
}

/** What to add to the metadata of a memory. Nothing if it names its own origin, or its writer has made it personal. */
export function placeMetadata(marks: readonly string[], tags: unknown, metadata: Metadata = {}): Metadata {
  const isPersonal = Array.isArray(tags) && tags.includes(personal);
  const hasOrigin = marksOfMemory({ metadata }).length > 0;
  return marks.length === 0 || isPersonal || hasOrigin ? {} : { [originKeys.within]: marks };
}
