/** Decides what an import stores of a tree, and what a sync may remove. It neither reads files nor calls a node. */
import { originKeys, projectMetadata } from '@engram/agents/origins';
import { groupBy } from '@engram/agents/repeats';
import type { Fields, FileNote } from './entries.js';
import { digest } from '@engram/common/digest';
import { noteDetailsOf, notesPrefixOf } from './ids.js';
import { joined, type NotesTree } from './notes-tree.js';
import { positionsFor } from './positions.js';
import type { StoredNote, StoredNotes } from './stored-notes.js';
import { predecessorsOf } from './successors.js';
import { isReadingOf } from './times.js';

export interface NewNote {
  /** The name of its file. */
  readonly name: string;
  readonly place: string;
  readonly fields: Fields;
  /** Without the generation. */
  readonly id: string;
  /** The first one that may be free. */
  readonly generation: number;
  /** The ids that it had under another name of its file, or in an earlier release. It may have been forgotten there. */
  readonly formerIds: readonly string[];
  /** The time that it had when it was stored before. */
  readonly formerWhen: string | undefined;
  /** The note that it is an edit of, if that was corrected or overrules a correction. */
  readonly predecessor: StoredNote | undefined;
  /** Whether it only resembles its predecessor, which is no reason to hide a correction. */
  readonly isGuessed: boolean;
  /** The id of the correction that it is the first to supersede. */
  readonly hides?: string;
}

/** What becomes of a stored note that the files do not have in this form. */
export type Verdict =
  /** A sync removes it. */
  | 'outdated'
  /** It stays: without it, the correction would not apply if the text returned. */
  | 'corrected'
  /** It stays: another import has stored it, of a file that this one does not read. */
  | 'foreign'
  /** It stays without `--force`: the directory of its import is gone, and these files have most of the notes of that. */
  | 'moved'
  /** It stays without `--force`: release 0.2.0 did not record enough to tell whose it is. */
  | 'doubtful';

/** Notes that were stored this close together came in one request. A further import takes longer to start. */
const batchGapMs = 100;
/** A smaller import was stored at once. A larger one paused between its requests, for up to this long. */
const splitNotesMin = 100;
const pauseMsMax = 30_000;

export class NotesPlan {
  /** The files for which a later sync may have work, even if they do not change. */
  readonly unsettled = new Set<string>();
  /** The corrected notes whose text a file has, each with the name of that file. */
  readonly corrected = new Map<StoredNote, string>();
  readonly #tree: NotesTree;
  readonly #stored: StoredNotes;
  readonly #isSync: boolean;
  /** Stored notes of files that the tree does not have, by key. */
  readonly #vanished = new Map<string, StoredNote[]>();
  readonly #present: ReadonlySet<string>;
  readonly #unread: Set<string>;
  readonly #hasEarlier: boolean;
  /** The stored notes that stand for a note of a file as they are. */
  readonly #kept = new Set<StoredNote>();
  /** The stored notes whose text a file still has. */
  readonly #recognised = new Set<StoredNote>();
  #hasRefusal = false;

  constructor(tree: NotesTree, stored: StoredNotes, isSync: boolean) {
    this.#tree = tree;
    this.#stored = stored;
    this.#isSync = isSync;
    this.#present = new Set(tree.files.map(({ name }) => name));
    this.#unread = new Set(tree.unread);
    const all = [...stored.files.values()].flat();
    this.#hasEarlier = all.some(({ prefix }) => prefix === undefined);
    for (const note of all)
      if (!this.#present.has(note.name) && !isAmong(note.name, this.#unread))
        if (!this.#vanished.get(note.key)?.push(note)) this.#vanished.set(note.key, [note]);
  }

  /** The notes of a file that have to be stored. */
  add(name: string, read: readonly FileNote[]): NewNote[] {
    const { places, project, source } = this.#tree;
    const own = this.#stored.files.get(name) ?? [];
    const byKey = Map.groupBy(own, ({ key }) => key);
    const notes = distinct(read).map((note) => {
      const earlierIds = this.#stored.earlierIds.size > 0 ? note.earlierIds() : [];
      const keys = [note.key, ...earlierIds];
      const here = keys.flatMap((key) => byKey.get(key) ?? []);
      const elsewhere = keys.flatMap((key) => this.#vanished.get(key) ?? []);
      const metadata = {
        ...(note.fields['metadata'] as Fields),
        ...projectMetadata(project),
        [originKeys.import]: source,
      };
      const details = here.length === 0 ? undefined : noteDetailsOf({ ...note.fields, metadata });
      const versions = [...here, ...elsewhere];
      const overruling = versions.find(({ overrules, isCorrected }) => overrules !== undefined && !isCorrected);
      const corrected = overruling ? undefined : versions.find(({ isCorrected }) => isCorrected);
      const same = here.findLast(
        (stored) =>
          stored.isInPlace &&
          ((stored.isOwn && !stored.isUndated && (note.time === undefined || isReadingOf(note.time, stored.when))) ||
            !this.#isSync) &&
          stored.details === details &&
          stored === (overruling ?? stored),
      );
      const isEarlier = earlierIds.some((id) => this.#stored.earlierIds.has(id));
      return { note, metadata, earlierIds, here, elsewhere, corrected, overruling, same, isEarlier };
    });
    const inFile = new Set(notes.flatMap(({ here }) => here));
    const lost = own.filter((stored) => !inFile.has(stored));
    const overruled = ({ overrules, isCorrected }: StoredNote): boolean => overrules !== undefined && !isCorrected;
    const predecessors = predecessorsOf(
      notes.flatMap(({ note, here, corrected }) => (here.length === 0 || corrected ? note : [])),
      [...lost.filter(overruled), ...lost.filter(({ isCorrected }) => isCorrected)],
      own.filter((stored) => !stored.isCorrected && (inFile.has(stored) || !overruled(stored))),
    );
    const positions = positionsFor(notes.map(({ same, corrected }) => (same ?? corrected)?.position));
    const moved = new Set(this.#renamedFrom(notes.flatMap(({ elsewhere }) => elsewhere)));
    const prefix = notesPrefixOf(places[0].project, joined(places[0].top, name));
    const formerPrefixes = new Set([...own, ...moved].flatMap((stored) => stored.prefix ?? []));
    formerPrefixes.delete(prefix);
    const mayBeEarlier = own.length === 0 ? this.#hasEarlier : own.some((stored) => stored.prefix === undefined);

    return notes.flatMap(
      ({ note, metadata, earlierIds, here, elsewhere, corrected, overruling, same, isEarlier }, index) => {
        for (const stored of [...here, ...elsewhere]) this.#recognised.add(stored);
        const position = positions[index]!;
        const predecessor = overruling ?? predecessors.get(note)?.note;
        // The file has gone back to a corrected text, after an edit to which the correction had yielded.
        const hasReturned =
          this.#isSync && corrected !== undefined && predecessor !== undefined && overruled(predecessor);
        const kept = hasReturned ? undefined : (corrected ?? (same?.position === position ? same : undefined));
        if (kept !== undefined) this.#kept.add(kept);
        if (kept?.isCorrected) this.corrected.set(kept, name);
        const isStored = kept !== undefined || (!this.#isSync && (here.length > 0 || isEarlier));
        if (isStored && (kept === undefined || kept.isCorrected || !kept.isOwn)) this.unsettled.add(name);
        if (isStored) return [];
        // A note that is only stored again keeps its age.
        const before = here[0] ?? elsewhere.find((stored) => moved.has(stored));
        const formerIds = [
          ...[...formerPrefixes].map((former) => former + note.key),
          ...(mayBeEarlier ? earlierIds : []),
        ];
        return {
          name,
          place: note.place,
          fields: {
            ...note.fields,
            metadata: { ...metadata, [originKeys.position]: position },
          },
          id: prefix + note.key,
          generation: Math.max(0, ...here.map((stored) => (stored.isInPlace ? stored.generation + 1 : 0))),
          formerIds: before === undefined ? formerIds : [],
          formerWhen: hasReturned ? undefined : before?.when,
          predecessor,
          isGuessed: predecessors.get(note)?.hasSameSubject === false,
        };
      },
    );
  }

  /** The stored notes of a file stay as they are. */
  spare(name: string): void {
    this.#unread.add(name);
    this.unsettled.add(name);
  }

  /** A file could not be read whole, or a note of it was refused. It may be the new name of one that has vanished. */
  fail(name: string): void {
    this.spare(name);
    this.#hasRefusal = true;
  }

  /**
   * The stored notes that the files do not have in this form. Call it after all files were added. Those whose text they
   * have come last: if a sync stops, they still show whose the others are.
   */
  leftovers(): { readonly note: StoredNote; readonly verdict: Verdict; readonly isRecognised: boolean }[] {
    const all = [...this.#stored.files.values()].flat();
    const proven = this.#provenAmong(all.filter(({ isOnlyNamed }) => isOnlyNamed));
    const lost = all.filter(({ lostImport }) => lostImport !== undefined);
    const moved = this.#mostlyRecognised(groupBy(lost, ({ lostImport }) => lostImport));
    const leftOut = new Set(this.#tree.leftOut);
    const verdictOn = (note: StoredNote): Verdict => {
      if (note.isCorrected) return 'corrected';
      if (moved.has(note) && !this.#present.has(note.name)) return 'moved';
      if (note.prefix !== undefined) return note.isOwn || this.#present.has(note.name) ? 'outdated' : 'foreign';
      return isAmong(note.name, leftOut) || (note.isOnlyNamed && !proven.has(note)) ? 'doubtful' : 'outdated';
    };
    return all
      .filter((note) => moved.has(note) || !note.name.startsWith('../'))
      .filter((note) => !this.#kept.has(note) && !isAmong(note.name, this.#unread))
      .filter((note) => !(this.#hasRefusal && this.#recognised.has(note) && !this.#present.has(note.name)))
      .map((note) => ({ note, verdict: verdictOn(note), isRecognised: this.#recognised.has(note) }))
      .sort((a, b) => Number(a.isRecognised) - Number(b.isRecognised));
  }

  /** Of these notes of vanished files, those of a file that has at least half of its notes among them. */
  #renamedFrom(found: readonly StoredNote[]): StoredNote[] {
    const files = groupBy(found, ({ name }) => name);
    return files.filter((notes) => 2 * notes.length >= this.#stored.files.get(notes[0]!.name)!.length).flat();
  }

  /** Two repositories of one name had the same sources. An import was of this one if the files have most of its notes. */
  #provenAmong(notes: readonly StoredNote[]): ReadonlySet<StoredNote> {
    const batches: StoredNote[][] = [];
    for (const note of notes.toSorted((a, b) => a.importedMs - b.importedMs))
      if (note.importedMs - (batches.at(-1)?.at(-1)!.importedMs ?? -Infinity) > batchGapMs) batches.push([note]);
      else batches.at(-1)!.push(note);
    const imports: StoredNote[][] = [];
    for (const batch of batches)
      if (continues(imports.at(-1) ?? [], batch)) for (const note of batch) imports.at(-1)!.push(note);
      else imports.push([...batch]);
    return this.#mostlyRecognised(imports);
  }

  #mostlyRecognised(imports: readonly (readonly StoredNote[])[]): ReadonlySet<StoredNote> {
    const isProven = (batch: readonly StoredNote[]): boolean =>
      2 * batch.filter((note) => this.#recognised.has(note)).length > batch.length;
    return new Set(imports.filter(isProven).flat());
  }
}

/** Whether a request begins with the file at which the import of a directory had paused. Both are in the order of storing. */
function continues(before: readonly StoredNote[], batch: readonly StoredNote[]): boolean {
  if (before.length < splitNotesMin || before.every(({ name }) => name === before[0]!.name)) return false;
  const namesAt = (notes: readonly StoredNote[], ms: number): string[] =>
    notes.filter(({ importedMs }) => importedMs === ms).map(({ name }) => name);
  const [endMs, startMs] = [before.at(-1)!.importedMs, batch[0]!.importedMs];
  const last = new Set(namesAt(before, endMs));
  return startMs - endMs <= pauseMsMax && namesAt(batch, startMs).some((name) => last.has(name));
}

/** A repeated note counts once. Steps that differ only in their numbers get keys of their own. */
function distinct(notes: readonly FileNote[]): FileNote[] {
  const contents = new Map<string, Set<unknown>>();
  return notes.flatMap((note) => {
    const seen = contents.get(note.key) ?? new Set();
    if (seen.has(note.fields['content'])) return [];
    contents.set(note.key, seen.add(note.fields['content']));
    return seen.size === 1 ? note : { ...note, key: digest([note.key, seen.size], 20) };
  });
}

/** Whether the file, or a directory around it, is one of these. */
function isAmong(name: string, names: ReadonlySet<string>): boolean {
  for (let rest = name; !names.has(rest); rest = rest.slice(0, Math.max(0, rest.lastIndexOf('/'))))
    if (rest === '') return false;
  return true;
}
