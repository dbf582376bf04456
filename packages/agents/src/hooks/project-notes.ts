/** Lists the facts with which a conversation begins. The number of recalls does not grow with that of the facts. */
import type { Cue } from '@engram/client';
import { pinnedTag } from '@engram/memory/internal/choices';
import { filePrefixIn, originKeys, personal, type Project } from '../origins.js';
import {
  copyKey,
  filtersOf,
  groupBy,
  isPersonal,
  mentions,
  relationOf,
  windows,
  type Copy,
  type Search,
} from '../repeats/index.js';

export type Note = Copy;

export interface SessionNotes {
  /** In the order in which they get a line. */
  readonly facts: readonly Note[];
  /** False if there are more than a node returns. */
  readonly isComplete: boolean;
}

/** No list has more lines. Further facts are only counted. */
export const listedMax = 300;
const namingMax = 5;
const recalledMax = windows[2];

export const isPinned = ({ tags }: Copy): boolean => tags.includes(pinnedTag);
/** An imported note or chat is a fact only if it is pinned. */
const isStated = (memory: Copy): boolean => isPinned(memory) || filePrefixIn(memory.id) === undefined;

export function isFactOf(project: Project | undefined, memory: Copy): boolean {
  return isStated(memory) && ['own', 'personal'].includes(relationOf(memory, project));
}

/** The recalls that together find the facts of a project and the personal ones. */
export function factCues(project: Project | undefined): Cue[] {
  const stored = [...(project ? filtersOf(project) : []), { [originKeys.project]: personal }].flatMap((metadata) => [
    { metadata, tags: [pinnedTag] },
    { metadata: { ...metadata, [originKeys.remembered]: true } },
  ]);
  const tagged = [[pinnedTag], [personal], ...(project ? [[project.name], [project.name, pinnedTag]] : [])];
  return [...stored, ...tagged.map((tags) => ({ tags }))];
}

export async function recallAll(search: Search, cue: Cue, limit: number = recalledMax): Promise<Copy[]> {
  return (await search(cue, limit)).memories.map(({ memory }) => memory);
}

/** The pinned facts, then the project's and the personal ones, latest first, then a few without a project that name this one. */
export async function notesAbout(search: Search, project: Project | undefined): Promise<SessionNotes> {
  const cues = factCues(project);
  const [naming, ...found] = await Promise.all([
    project === undefined ? [] : namingOf(search, project),
    ...cues.map(async (cue) => (await recallAll(search, cue)).filter((memory) => isFactOf(project, memory))),
  ]);
  const latest = [...new Map(found.flat().map((fact) => [fact.id, fact])).values()].sort((a, b) => b.whenMs - a.whenMs);
  // The two kinds take turns, so that neither crowds out the other.
  const unpinned = groupBy(
    latest.filter((fact) => !isPinned(fact)),
    isPersonal,
  )
    .flatMap((kind) => kind.map((fact, turn) => ({ fact, turn })))
    .sort((a, b) => a.turn - b.turn);
  const texts = byText([...latest.filter(isPinned), ...unpinned.map(({ fact }) => fact), ...naming]);
  return {
    facts: texts.map(([first]) => first!),
    isComplete: found.every(({ length }) => length < recalledMax),
  };
}

/** A fact under an earlier id of the checkout that another clone has stored. Only the user knows whether the two are one project. */
export async function factLeftBehind(search: Search, project: Project | undefined): Promise<Copy | undefined> {
  const cues = (project?.earlierIds ?? []).map((id) => ({
    metadata: { [originKeys.project]: id, [originKeys.remembered]: true },
  }));
  const found = await Promise.all(cues.map((cue) => recallAll(search, cue)));
  return found.flat().find((memory) => !isFactOf(project, memory));
}

async function namingOf(search: Search, project: Project): Promise<Copy[]> {
  const found = (await recallAll(search, { text: project.name }, windows[1])).filter(
    (memory) => isStated(memory) && relationOf(memory, project) === 'unknown' && mentions(memory.content, project.name),
  );
  return byText(found).slice(0, namingMax).flat();
}

const byText = (memories: readonly Copy[]): Copy[][] => groupBy(memories, copyKey);
