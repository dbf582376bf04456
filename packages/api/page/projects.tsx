/** The projects that memories belong to, and the choice of one. */
import { EngramError, type Cue, type Memory } from '@engram/client';
import { originKeys, personal } from '@engram/agents/origins';
import { firstMs } from '@engram/common/zones';
import { choice, choose } from './address.js';
import { memory as node } from './node.js';

export interface Project {
  readonly id: string;
  readonly name: string;
}

/** The most values that `nin` takes. */
const projectsMax = 100;
const memoriesPerRound = 20;
/** Memories without a project may fill a round, so those of agents and the notes of files get rounds of their own. */
const kinds: readonly NonNullable<Cue['match']>[] = [
  {},
  { [originKeys.remembered]: { eq: true } },
  { [originKeys.position]: { gte: 0 } },
];

export function projectOf({ metadata = {} }: Memory): Project | undefined {
  const { [originKeys.project]: id, [originKeys.projectName]: name } = metadata;
  if (typeof id !== 'string') return undefined;
  return { id, name: typeof name === 'string' && id !== personal ? name : id };
}

/** A node keeps no list of projects. Each round asks for the latest memories that are of none of those found so far. */
export async function findProjects(space: string, signal: AbortSignal): Promise<readonly Project[]> {
  let found: readonly Project[] = [];
  try {
    for (const kind of kinds)
      for (let known = -1; known < found.length && found.length <= projectsMax;) {
        known = found.length;
        const match = { ...kind, ...(known > 0 && { [originKeys.project]: { nin: found.map(({ id }) => id) } }) };
        const { memories } = await node.recall({ afterMs: firstMs, match }, { space, limit: memoriesPerRound, signal });
        found = distinct([...found, ...memories.map(({ memory }) => projectOf(memory))]);
      }
  } catch (error) {
    // A cluster refuses `match` until its upgrade is finalized. The projects of the hits are offered all the same.
    if (!(error instanceof EngramError && error.code === 'precondition_failed')) throw error;
  }
  return found;
}

/** Each project with the first of its names. */
export function distinct(projects: readonly (Project | undefined)[]): Project[] {
  const byId = new Map<string, Project>();
  for (const project of projects) if (project !== undefined && !byId.has(project.id)) byId.set(project.id, project);
  return [...byId.values()];
}

/** With the start of its id, if another project has the same name. */
export function labelOf({ id, name }: Project, all: readonly Project[]): string {
  return all.some((other) => other.name === name && other.id !== id) ? `${name} (${id.slice(0, 8)})` : name;
}

export function ProjectChoice({ projects }: { readonly projects: readonly Project[] }) {
  const { project: chosen } = choice.value;
  // The address may name a project that has no memory here.
  const offered = distinct([...projects, chosen === '' ? undefined : { id: chosen, name: chosen }]);
  if (offered.length === 0) return null;
  return (
    <select aria-label="Project" value={chosen} onChange={(event) => choose({ project: event.currentTarget.value })}>
      <option value="">All projects</option>
      {offered
        .toSorted((a, b) => a.name.localeCompare(b.name))
        .map((project) => (
          <option key={project.id} value={project.id}>
            {labelOf(project, offered)}
          </option>
        ))}
    </select>
  );
}
