/** Chooses the memories with which a session begins. */
import type { Cue } from '@engram/client';
import { pinnedTag } from '@engram/memory/choices';
import { filePrefixIn, originKeys, type Project } from '@engram/api/origins';
import {
  filtersOf,
  isPersonal,
  mentions,
  recallDistinct,
  relationOf,
  textKey,
  type Copy,
  type Search,
} from '@engram/api/repeats';

/** `correctedBy` names a correction of its text that was made for other tags. */
export type Note = Copy & { readonly correctedBy?: string | undefined };

export interface SessionNotes {
  /** Those of the project and the personal ones, latest first. */
  readonly pinned: readonly Note[];
  /** With those that are too many to show. */
  readonly pinnedCount: number;
  readonly recent: readonly Note[];
}

/** Each one takes further recalls, which look for corrections of its copies. */
const pinnedMax = 40;
const recentMax = 5;
/** Imported notes, and memories that have only a part of the name or are of another project, may come first. */
const candidatesMax = 100;
/** The most that a node returns. */
const countedMax = 1_000;

/**
 * The pinned memories, then what was remembered in the project or has its name as a tag, latest first, then memories that
 * contain its name. Imported notes and chats appear only if they are pinned: no task has asked for them yet.
 */
export async function notesAbout(search: Search, project: Project | undefined): Promise<SessionNotes> {
  const applies = (memory: Copy): boolean =>
    isPersonal(memory) || (project !== undefined && relationOf(memory, project) === 'own');
  const ofProject: Cue[] = (project ? filtersOf(project) : []).map((metadata) => ({ metadata, tags: [pinnedTag] }));
  const cues = [...ofProject, ...(project ? [{ tags: [project.name, pinnedTag] }] : []), { tags: [pinnedTag] }];
  const [found, recent] = await Promise.all([
    find(search, project, cues, pinnedMax, applies),
    project === undefined ? [] : recentIn(search, project),
  ]);
  const pinned = withoutCopies(byTime(found));
  const all = pinned.length < pinnedMax ? [] : await Promise.all(cues.map((cue) => search(cue, countedMax)));
  const others = all.flatMap(({ memories }) => memories.map(({ memory }) => memory)).filter(applies);
  return {
    pinned,
    pinnedCount: withoutCopies([...pinned, ...others]).length,
    recent: withoutCopies([...pinned, ...recent])
      .slice(pinned.length)
      .slice(0, recentMax),
  };
}

async function recentIn(search: Search, project: Project): Promise<Note[]> {
  const { name } = project;
  const isWork = (memory: Copy): boolean =>
    relationOf(memory, project) === 'own' && filePrefixIn(memory.id) === undefined && !memory.tags.includes(pinnedTag);
  const remembered = filtersOf(project).map((filter) => ({ metadata: { ...filter, [originKeys.remembered]: true } }));
  const isFiller = ({ id, tags }: Copy): boolean => filePrefixIn(id) !== undefined && !tags.includes(pinnedTag);
  // Recall also returns what is only related.
  const names = (memory: Copy): boolean =>
    isWork(memory) ||
    (relationOf(memory, project) === 'unknown' && !isFiller(memory) && mentions(memory.content, name));
  const [latest, naming] = await Promise.all([
    find(search, project, [...remembered, { tags: [name] }], recentMax, isWork),
    find(search, project, [{ text: name }], recentMax, names),
  ]);
  return [...byTime(latest), ...naming.filter(({ correctedBy }) => correctedBy === undefined)];
}

async function find(
  search: Search,
  project: Project | undefined,
  cues: readonly Cue[],
  limit: number,
  isWanted: (memory: Copy) => boolean,
): Promise<Note[]> {
  const options = {
    limit,
    project,
    candidates: candidatesMax,
    isWanted: ({ memory }: { memory: Copy }) => isWanted(memory),
  };
  const found = await Promise.all(cues.map((cue) => recallDistinct(search, cue, options)));
  return found.flatMap(({ hits }) =>
    hits.flatMap(({ copies, correctedBy }) => {
      const memory = copies.find(isWanted);
      return memory === undefined ? [] : { ...memory, correctedBy };
    }),
  );
}

function byTime(notes: readonly Note[]): Note[] {
  const isCorrected = ({ correctedBy }: Note): number => Number(correctedBy !== undefined);
  return notes.toSorted((a, b) => isCorrected(a) - isCorrected(b) || b.whenMs - a.whenMs);
}

function withoutCopies(notes: readonly Note[]): Note[] {
  const keys = notes.map(({ content }) => textKey(content));
  return notes.filter((_, at) => keys.indexOf(keys[at]!) === at);
}
