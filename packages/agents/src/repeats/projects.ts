/** Which memories are of the project that an agent works in, and a recall that prefers them. */
import type { Cue } from '@engram/client';
import { isStoredIn, originKeys, personal, type Project } from '../origins.js';
import { isPersonal, projectIdOf, type Copy } from './copies.js';
import { scaled, type Found, type Hit, type Search } from './search.js';
import { statedFirst } from './stated-first.js';

export type Relation = 'own' | 'personal' | 'unknown' | 'other';

/** How much of its evidence a hit keeps. Another project's keeps all only if the reader has asked for it. */
const shares: Record<Relation, number> = { own: 1, personal: 1, unknown: 0.75, other: 1 / 3 };

/** A tag may as well name a topic, so it decides only where no project is recorded. */
export function relationOf(memory: Copy, project: Project | undefined): Relation {
  const id = projectIdOf(memory);
  if (project !== undefined) {
    const isName = (text: unknown): boolean => typeof text === 'string' && folded(text) === folded(project.name);
    if (id === undefined ? memory.tags.some(isName) : isStoredIn(project, memory)) return 'own';
    if (id !== personal && project.parents?.some((parent) => isStoredIn(parent, memory))) return 'own';
    if (project.ids.length === 0 && isName(memory.metadata?.[originKeys.projectName])) return 'own';
  }
  return isPersonal(memory) ? 'personal' : id === undefined ? 'unknown' : 'other';
}

export const folded = (text: string): string => text.normalize().toLowerCase();

/** The filters of metadata that together find what was stored in the project and its parents. */
export function filtersOf({ name, ids, earlierIds = [], parents = [] }: Project): Record<string, string>[] {
  return ids.length === 0
    ? [{ [originKeys.projectName]: name }]
    : [...[...ids, ...earlierIds].map((id) => ({ [originKeys.project]: id })), ...parents.flatMap(filtersOf)];
}

/** The reader's own name stands for no namesake. */
export function namesAnother(asked: string | undefined, reader: Project | undefined): asked is string {
  return asked !== undefined && (reader === undefined || folded(asked.trim()) !== folded(reader.name));
}

/** Tells whether a memory is of another project with this name or id. */
export function askingFor(asked: string | undefined, reader: Project | undefined): (memory: Copy) => boolean {
  if (!namesAnother(asked, reader)) return () => false;
  const name = folded(asked.trim());
  return ({ metadata = {} }) =>
    [metadata[originKeys.projectName], metadata[originKeys.project]].some(
      (each) => typeof each === 'string' && folded(each) === name,
    );
}

/** Lowers the scores of imported texts, and of what is neither of the project nor asked for. Confidences stay. */
export function preferring<Answer extends Found>(
  project: Project | undefined,
  search: Search<Answer>,
  isAskedFor: (memory: Copy) => boolean = () => false,
): Search<Answer> {
  if (project === undefined) return statedFirst(search, () => false);
  const relation = (memory: Copy): Relation => (isAskedFor(memory) ? 'own' : relationOf(memory, project));
  return statedFirst(ownFirst(project, search, relation), (memory) => relation(memory) === 'other');
}

function ownFirst<Answer extends Found>(
  project: Project,
  search: Search<Answer>,
  relation: (memory: Copy) => Relation,
): Search<Answer> {
  return async (cue, limit) => {
    const answer = await search(cue, limit);
    if (!cue.text?.trim()) return answer;
    const weighted = (hit: Hit): Hit => ({ ...hit, score: scaled(hit.score, shares[relation(hit.memory)]) });
    const hits = new Map(answer.memories.map((hit) => [hit.memory.id, weighted(hit)]));
    const least = answer.memories[limit - 1]?.score ?? 0;
    // Other projects may have filled the recall, and the next hit may be better than they are now.
    if (least > 0 && 2 * [...hits.values()].filter(({ score }) => score >= least).length < limit)
      for (const { memories } of await Promise.all(ownCues(cue, project).map((own) => search(own, limit))))
        for (const hit of memories) if (!hits.has(hit.memory.id)) hits.set(hit.memory.id, weighted(hit));
    return { ...answer, memories: [...hits.values()].sort((a, b) => b.score - a.score).slice(0, limit) };
  };
}

function ownCues(cue: Cue, project: Project): Cue[] {
  const filters = [...filtersOf(project), { [originKeys.project]: personal }];
  const stored = filters.map((filter) => ({ ...cue, metadata: { ...cue.metadata, ...filter } }));
  return [...stored, { ...cue, tags: [...(cue.tags ?? []).slice(0, 63), project.name] }];
}
