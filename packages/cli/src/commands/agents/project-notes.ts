/** Lists the facts with which a conversation begins. The number of recalls does not grow with that of the facts. */
import type { Cue } from '@engram/client';
import { pinnedTag } from '@engram/memory/choices';
import { inBatches } from '@engram/api/in-batches';
import { filePrefixIn, originKeys, personal, type Project } from '@engram/api/origins';
import {
  beginnings,
  callsAtOnce,
  copiesOf,
  copyKey,
  filtersOf,
  groupBy,
  isPersonal,
  mentions,
  relationOf,
  textKey,
  windows,
  type Copy,
  type Search,
} from '@engram/api/repeats';

/** `correctedBy` names a correction of its text that was made for other tags. */
export type Note = Copy & { readonly correctedBy?: string | undefined };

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
  const words = beginnings(texts.slice(0, listedMax).map(([memory]) => ({ memory: memory! }))).trim();
  const corrected = await correctedTexts(search, [
    ...cues.filter((_, at) => found[at]!.length > 0),
    ...(words === '' ? [] : [{ text: words }]),
  ]);
  const notes = await inBatches(
    texts,
    callsAtOnce,
    async (copies, at): Promise<Note[]> =>
      at < listedMax && corrected.has(textKey(copies[0]!.content)) ? stillHolding(search, copies, project) : copies,
  );
  const best = notes.flatMap((copies) => copies.toSorted(byDoubt).slice(0, 1));
  return {
    facts: [
      ...best.filter((note) => isFactOf(project, note)).sort(byDoubt),
      ...best.filter((note) => !isFactOf(project, note) && note.correctedBy === undefined),
    ],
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

/** The keys of the texts that have a superseded copy. */
async function correctedTexts(search: Search, cues: readonly Cue[]): Promise<Set<string>> {
  const superseded = await inBatches(cues, callsAtOnce, async (cue) => {
    const [current, all] = await Promise.all([recallAll(search, cue), recallAll(search, { ...cue, superseded: true })]);
    const ids = new Set(current.map(({ id }) => id));
    return all.filter(({ id }) => !ids.has(id));
  });
  return new Set(superseded.flat().map(({ content }) => textKey(content)));
}

async function stillHolding(search: Search, own: readonly Copy[], project: Project | undefined): Promise<Note[]> {
  const { copies } = await copiesOf(search, own[0]!.content, own[0], project);
  return own.flatMap((note) => {
    const standing = copies.find(({ memory }) => memory.id === note.id);
    return standing?.isReplaced === false ? { ...note, correctedBy: standing.correctedBy } : [];
  });
}

const byText = (memories: readonly Copy[]): Copy[][] => groupBy(memories, copyKey);
const byDoubt = (a: Note, b: Note): number => Number(a.correctedBy !== undefined) - Number(b.correctedBy !== undefined);
