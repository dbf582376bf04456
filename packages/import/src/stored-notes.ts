/** Reads the notes that imports have stored of the files of a tree. No other memory can become a `StoredNote`. */
import { existsSync } from 'node:fs';
import { isAbsolute, join, posix } from 'node:path';
import { EngramError } from '@engram/kernel';
import { textStart } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import type { Wire } from '@engram/contract/wire';
import { inBatches } from '@engram/common/in-batches';
import { isOfPredecessor, isStoredBy, originKeys, personal } from '@engram/agents/origins';
import type { ApiClient } from '@engram/contract/client/api-client';
import { noteDetailsOf, notesPrefixOf } from './ids.js';
import { joined, nameBelow, pathIn, type NotesTree, type Place } from './notes-tree.js';
import { eachWithPrefix } from './prefix-list.js';
import { requestsAtOnce } from './tombstones.js';

export interface StoredNote {
  readonly id: string;
  /** The name of its file in the tree. With a `lostImport`, it may lead out of the tree. */
  readonly name: string;
  /** The start of its text. */
  readonly text: string;
  /** A note of release 0.2.0 has its id here. */
  readonly key: string;
  /** The start of the ids of its file's notes. Undefined for a note of release 0.2.0. */
  readonly prefix: string | undefined;
  readonly generation: number;
  /** Whether it is stored under the place that the tree has today. */
  readonly isInPlace: boolean;
  /** Whether an import of this tree, or of a directory around it, has stored it. */
  readonly isOwn: boolean;
  /** The directory of the repository whose import has stored it, if that is gone. It may have been renamed. */
  readonly lostImport?: string;
  /** Whether only the name of a repository says that it is of this tree, as in release 0.2.0. */
  readonly isOnlyNamed: boolean;
  /** Whether another memory supersedes it. */
  readonly isCorrected: boolean;
  readonly position: number | undefined;
  /** See `noteDetailsOf`. */
  readonly details: string;
  readonly when: string;
  /** Whether its time is that of its import. */
  readonly isUndated: boolean;
  /** See `originKeys`. Release 0.3.0 recorded neither. */
  readonly changedMs: number | undefined;
  readonly checkout: unknown;
  /** The id of the correction that has yielded to it. */
  readonly overrules: unknown;
  /** When it was first imported. An export keeps this, unless the note has a date of its own. */
  readonly importedMs: number;
}

export interface StoredNotes {
  /** By the name of the file. */
  readonly files: Map<string, StoredNote[]>;
  /** The ids of all notes of release 0.2.0 in the space, which stored a note of two files only once. */
  readonly earlierIds: ReadonlySet<string>;
  /** False if the key may only write. */
  readonly isReadable: boolean;
}

/** Their summaries are held in RAM. */
const notesMax = 1_000_000;
/** For more files, one list of the project is cheaper than a list of each. */
const listedSinglyMax = 200;

/** @param only The files to read, besides those that have notes under an earlier place. @default all */
export async function storedNotesOf(
  client: Pick<ApiClient, 'list'>,
  space: string,
  tree: NotesTree,
  only?: ReadonlySet<string>,
): Promise<StoredNotes> {
  const files = new Map<string, StoredNote[]>();
  const earlierIds = new Set<string>();
  let count = 0;
  const add = (note: StoredNote | undefined): void => {
    if (note === undefined) return;
    if (++count > notesMax)
      throw new EngramError('precondition_failed', `${tree.source} has more than ${notesMax} stored notes`, {
        hint: 'Import its directories one by one.',
      });
    if (!files.get(note.name)?.push(note)) files.set(note.name, [note]);
  };
  const isReadable = await eachWithPrefix(client, { space, prefix: 'note-', memoriesMax: notesMax }, (memory) => {
    earlierIds.add(memory.id);
    add(earlierNoteOf(memory, tree));
  });
  const lost = new Map<string, boolean>();
  // Only a comparison of all files shows where a directory has gone.
  const isLost = (path: string): boolean => {
    if (!lost.has(path)) lost.set(path, only === undefined && !existsSync(join(tree.project!.root, path)));
    return lost.get(path)!;
  };
  const list = (place: Place, name: string | undefined): Promise<unknown> => {
    const prefix = notesPrefixOf(place.project, name === undefined ? undefined : joined(place.top, name));
    return eachWithPrefix(client, { space, prefix }, (memory) => {
      if (!isOfOtherProject(memory, place, tree)) add(noteOf(memory, place, place === present, isLost));
    });
  };
  const [present, ...former] = tree.places;
  const single = tree.files[0]?.name === '' ? '' : undefined;
  for (const place of former) await list(place, single);
  const names = only && new Set([...only, ...files.keys()]);
  if (names === undefined || names.size > listedSinglyMax) await list(present, single);
  else await inBatches([...names], requestsAtOnce, (name) => list(present, name));
  for (const name of files.keys()) if (names?.has(name) === false) files.delete(name);
  return { files, earlierIds, isReadable };
}

/** Several projects store under the personal id, and under one that this checkout has left. */
function isOfOtherProject(memory: Wire<'ListedMemory'>, { project: id }: Place, { project }: NotesTree): boolean {
  if (id === undefined || project === undefined || isStoredBy(project.clone, memory)) return false;
  if (isOfPredecessor(project, memory)) return true;
  return id === personal ? memory.metadata?.[originKeys.projectName] !== project.name : project.earlierIds.includes(id);
}

function noteOf(
  memory: Wire<'ListedMemory'>,
  place: Place,
  isInPlace: boolean,
  isLost: (path: string) => boolean,
): StoredNote | undefined {
  const [, prefix, key, generation = '0'] = /^(.{31})([\da-f]{20})(?:\.(\d+))?$/.exec(memory.id) ?? [];
  const { [metadataKeys.source]: source, [originKeys.import]: imported } = memory.metadata ?? {};
  if (key === undefined || typeof source !== 'string' || typeof imported !== 'string') return undefined;
  const path = pathIn(place, source);
  const importPath = pathIn(place, imported);
  const isOwn = nameBelow(importPath, place.top) !== undefined;
  const mayHaveMoved = !isOwn && place.project !== undefined && importPath !== path && isLost(importPath);
  const name = mayHaveMoved ? posix.relative(`/${place.top}`, `/${path}`) : nameBelow(place.top, path);
  if (name === undefined || prefix !== notesPrefixOf(place.project, path)) return undefined;
  return {
    ...summaryOf(memory),
    name,
    key,
    prefix,
    generation: Number(generation),
    isInPlace,
    isOwn,
    ...(mayHaveMoved && { lostImport: importPath }),
    isOnlyNamed: false,
  };
}

function earlierNoteOf(memory: Wire<'ListedMemory'>, { project, places }: NotesTree): StoredNote | undefined {
  const source = memory.metadata?.[metadataKeys.source];
  if (!/^note-[\da-f]{32}$/.test(memory.id) || typeof source !== 'string') return undefined;
  const isOnlyNamed = !isAbsolute(source);
  if (isOnlyNamed && (project === undefined || !source.normalize().startsWith(`${project.name.normalize()}/`)))
    return undefined;
  const place = isOnlyNamed ? places[0] : places.at(-1)!;
  const name = nameBelow(place.top, pathIn(place, source));
  if (name === undefined) return undefined;
  const unknown = { prefix: undefined, generation: 0, isInPlace: false, isOwn: false };
  return { ...summaryOf(memory), ...unknown, name, key: memory.id, isOnlyNamed };
}

function summaryOf(memory: Wire<'ListedMemory'>) {
  const { id, content, when, stored_at: storedAt, superseded = false, metadata } = memory;
  const position = metadata?.[originKeys.position];
  const changedMs = metadata?.[originKeys.changed];
  const whenMs = Date.parse(when);
  return {
    id,
    // A copy, because a slice would keep the whole text in RAM.
    text: Buffer.from(textStart(content, 200)).toString(),
    isCorrected: superseded,
    position: typeof position === 'number' ? position : undefined,
    details: noteDetailsOf(memory),
    when,
    isUndated: when === storedAt && changedMs === undefined,
    changedMs: typeof changedMs === 'number' ? changedMs : undefined,
    checkout: metadata?.[originKeys.checkout],
    overrules: metadata?.[metadataKeys.supersedes],
    // A clock gives milliseconds, and a date in a file does not.
    importedMs: whenMs % 1_000 === 0 ? Date.parse(storedAt) : whenMs,
  };
}
