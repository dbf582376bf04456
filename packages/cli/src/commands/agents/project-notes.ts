/** Chooses the memories with which a session in a project begins. */
import type { Cue } from '@engram/client';
import { metadataKeys, pinnedTag } from '@engram/memory/choices';
import { filePrefixIn, originKeys, type Project } from '@engram/api/origins';
import { filtersOf, mentions, recallDistinct, relationOf, textKey, type Copy, type Search } from '@engram/api/repeats';

/** `correctedBy` names a correction of its text that was made for other tags. */
export type Note = Copy & { readonly correctedBy?: string | undefined };

export const notesMax = 5;
/** Imported notes, and memories that have only a part of the name or are of another project, may come first. */
const candidatesMax = 100;
/** The most that a node returns. They are the latest, and an import stores the files at the top first. */
const importedMax = 1_000;

/**
 * Its pinned memories, then what was remembered in it or has its name as a tag, latest first, then memories that contain its
 * name. The first notes of imported files come last, because clients read files such as AGENTS.md by themselves.
 */
export async function notesAbout(search: Search, project: Project): Promise<readonly Note[]> {
  const { name } = project;
  const isOwn = (memory: Copy): boolean => relationOf(memory, project) === 'own';
  const isImported = ({ id }: Copy): boolean => filePrefixIn(id) !== undefined;
  const find = async (cues: readonly Cue[], isWanted: (memory: Copy) => boolean): Promise<Note[]> => {
    const options = {
      limit: notesMax,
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
  };
  const stored = filtersOf(project);
  const remembered = stored.map((filter) => ({ metadata: { ...filter, [originKeys.remembered]: true } }));
  const [pinned, latest, naming] = await Promise.all([
    find([...stored.map((metadata) => ({ metadata, tags: [pinnedTag] })), { tags: [name, pinnedTag] }], isOwn),
    find([...remembered, { tags: [name] }], (memory) => isOwn(memory) && !isImported(memory)),
    // Recall also returns what is only related.
    find([{ text: name }], (memory) => {
      const relation = relationOf(memory, project);
      return relation === 'own' ? !isImported(memory) : relation === 'unknown' && mentions(memory.content, name);
    }),
  ]);
  const notes = [
    ...byTime(pinned),
    ...byTime(latest),
    ...naming.filter(({ correctedBy }) => correctedBy === undefined),
  ];
  if (withoutCopies(notes).length < notesMax) {
    const found = await Promise.all(stored.map((metadata) => search({ metadata }, importedMax)));
    const positionOf = ({ metadata }: Copy): number => Number(metadata?.[originKeys.position]);
    const depthOf = ({ metadata }: Copy): number => String(metadata?.[metadataKeys.source]).split('/').length;
    const ofFiles = found.flatMap(({ memories }) => memories.map(({ memory }) => memory));
    notes.push(
      ...ofFiles
        .filter((note) => !Number.isNaN(positionOf(note)))
        .sort((a, b) => depthOf(a) - depthOf(b) || positionOf(a) - positionOf(b)),
    );
  }
  return withoutCopies(notes);
}

function byTime(notes: readonly Note[]): Note[] {
  const isCorrected = ({ correctedBy }: Note): number => Number(correctedBy !== undefined);
  return notes.toSorted((a, b) => isCorrected(a) - isCorrected(b) || b.whenMs - a.whenMs);
}

function withoutCopies(notes: readonly Note[]): Note[] {
  const keys = notes.map(({ content }) => textKey(content));
  return notes.filter((_, at) => keys.indexOf(keys[at]!) === at);
}
