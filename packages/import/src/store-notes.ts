/**
 * Stores the notes of Markdown files, and in a sync removes the outdated ones. All notes are stored before any is
 * removed, and nothing but the node is trusted, so a sync that stops anywhere loses nothing and the next one completes it.
 */
import { dirname } from 'node:path';
import { EngramError } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/internal/choices';
import { inBatches } from '@engram/common/in-batches';
import { filePrefixIn, originKeys, personal } from '@engram/agents/origins';
import type { ApiClient, BatchLine } from '@engram/contract/client/api-client';
import { marksOfPlace, placeMetadata } from '@engram/agents/projects/place-marks';
import type { Terminal } from '@engram/terminal';
import type { ImportOptions } from './options.js';
import { forgetCommandFor } from '@engram/agents/forget-command';
import { Chunker, lineOf, type Line } from './chunks.js';
import { Deletions } from './deletions.js';
import { remark, type Fields, type FileNote } from './entries.js';
import { FileAges } from './file-ages.js';
import { withGeneration } from './ids.js';
import { NotesPlan, type NewNote, type Verdict } from './notes-plan.js';
import { sourceOf, type NotesTree } from './notes-tree.js';
import { eachWithPrefix } from './prefix-list.js';
import type { Report } from './report.js';
import { withRetries } from './retry.js';
import type { Sender } from './send.js';
import { StandIns } from './stand-ins.js';
import { storedNotesOf, type StoredNote } from './stored-notes.js';
import { removalsAtOnce, requestsAtOnce, Tombstones } from './tombstones.js';
import { UnchangedFiles } from './unchanged-files.js';

export interface NotesImport {
  readonly cli: Terminal;
  /** Undefined only in a dry run. */
  readonly node: ApiClient | undefined;
  readonly sender: Sender;
  readonly report: Report;
  readonly options: ImportOptions;
  /** Throws if the import has to stop. */
  readonly onStep: () => void;
}

const remarks: Record<Verdict, string> = {
  outdated: 'a stored note that its file has lost or changed stays; --sync removes it',
  corrected: 'a note that its file has lost stays as the earlier version of its correction, and is not recalled',
  foreign: 'a note of a file that is gone or left out stays, because an import of another path has stored it',
  moved: 'a note of a directory that seems to have moved here stays under its old path; --sync --force removes it',
  doubtful:
    'a note that Engram 0.2.0 imported stays, because it may be of another import or of another repository of this name; --sync --force removes it',
};
const laggingRemark =
  'the notes of a file stay as they are, because another checkout has a later state of it; --sync --force replaces them';
const deletedRemark =
  'a note is not stored again, because another checkout has a later state of its file; --sync --force brings it back';
const forgottenRemark = 'a note that was forgotten or has expired is not stored again; --restore brings it back';

export async function storeNotes(given: NotesImport, trees: readonly NotesTree[]): Promise<void> {
  for (const tree of trees) await new TreeImport(given, tree).run();
}

class TreeImport {
  readonly #import: NotesImport;
  readonly #tree: NotesTree;
  readonly #space: string;
  readonly #tombstones: Tombstones;
  /** Undefined unless this is a real sync. */
  readonly #standIns: StandIns | undefined;
  /** Undefined outside of Git, and until the stored notes are read. */
  #deletions: Deletions | undefined;
  /** By the name of each file that was read. */
  readonly #counts = new Map<string, { notes: number; forgotten: number; newIds: string[] }>();
  /** By folder. */
  readonly #marks = new Map<string, readonly string[]>();
  /** How this import has changed the counts of the space. */
  readonly #changes = { stored: 0, forgotten: 0 };

  constructor(given: NotesImport, tree: NotesTree) {
    this.#import = given;
    this.#tree = tree;
    this.#space = given.options.space ?? 'default';
    this.#tombstones = new Tombstones(given.cli, given.node, this.#space, given.options.dryRun === true);
    const { cli, node, options } = given;
    this.#standIns = node && options.sync && !options.dryRun ? new StandIns(cli, node, this.#space) : undefined;
  }

  async run(): Promise<void> {
    const { cli, node, report, options } = this.#import;
    const { sync = false, restore = false, force = false, dryRun = false, encoding } = options;
    const cache = node && (await UnchangedFiles.open(cli, node, this.#space, this.#tree, encoding, !restore && !force));
    const stored = await storedNotesOf({ list: (page) => this.#list(page) }, this.#space, this.#tree, cache?.changed);
    if (sync && !stored.isReadable)
      throw new EngramError('forbidden', `the key may not read space ${this.#space}, so nothing can be compared`, {
        hint: 'Use a key that reads and writes this space, or leave --sync out.',
      });
    cache?.reconcile(stored.files);
    const plan = new NotesPlan(this.#tree, stored, sync);
    const ages = new FileAges(this.#tree, stored.files);
    this.#deletions = this.#tree.checkout && new Deletions(this.#tree.checkout, ages, this.#tombstones);
    const spares = async (name: string): Promise<boolean> => {
      if (force || !(await ages.lags(name))) return false;
      plan.spare(name);
      report.add(remark(laggingRemark, sourceOf(this.#tree, name)));
      return true;
    };
    const chunker = new Chunker<NewNote>();
    for (const file of this.#tree.files) {
      const [, , notes, forgotten = 0] = cache?.records.get(file.name) ?? [];
      if (notes !== undefined) {
        report.lines += notes;
        report.alreadyStored += notes - forgotten;
        report.forgotten += forgotten;
        continue;
      }
      const read: FileNote[] = [];
      for await (const entry of file.read()) {
        if (entry.kind === 'note') read.push(entry);
        else if (entry.kind !== 'draft' && entry.kind !== 'exchange') report.add(entry);
        if (entry.kind === 'failure') plan.fail(file.name);
      }
      const planned = plan.add(file.name, read);
      const fresh = planned.length > 0 && (await spares(file.name)) ? [] : planned;
      this.#counts.set(file.name, { notes: read.length, forgotten: 0, newIds: [] });
      report.lines += read.length - fresh.length;
      report.alreadyStored += read.length - fresh.length;
      for (const note of fresh) {
        const dated = await this.#dated(note, (await ages.changedMs(file.name)) ?? Date.now());
        await this.#store(plan, chunker.add(dated, String(note.fields['content']).length));
      }
      cli.interrupted.throwIfAborted();
    }
    await this.#store(plan, chunker.take());
    const outdated = plan.leftovers().flatMap(({ note, verdict }) => (verdict === 'outdated' ? note.name : []));
    for (const name of new Set(outdated)) await spares(name);
    const removed = new Set(await this.#removeOutdated(plan));
    await this.#renewCorrections(plan, ages);
    if (cache === undefined || dryRun || !stored.isReadable) return;
    for (const [name, { notes, forgotten, newIds }] of this.#counts) {
      const kept = stored.files.get(name)?.filter((note) => !removed.has(note)) ?? [];
      cache.settle(name, notes, forgotten, [...kept.map(({ id }) => id), ...newIds]);
    }
    for (const [name, notes] of stored.files)
      if (notes.some((note) => !removed.has(note) && !this.#counts.has(name))) plan.unsettled.add(name);
    await cache.save(plan.unsettled, this.#changes);
  }

  /** A note that is only stored again keeps its age. */
  async #dated(note: NewNote, changedMs: number): Promise<NewNote> {
    const { fields, formerWhen, predecessor } = note;
    const whenMs = Math.min(changedMs, formerWhen === undefined ? Infinity : Date.parse(formerWhen));
    const correction = predecessor?.isCorrected ? await this.#correctionBefore(predecessor, changedMs) : undefined;
    const hides = note.isGuessed ? undefined : correction;
    if (correction !== undefined && note.isGuessed) {
      // The correction may be the present value, so the command must not be one to paste as it is.
      const command = `${forgetCommandFor([], this.#import.options)} -- ID…`;
      this.#import.report.add(
        remark(
          `a new note resembles ${predecessor!.id}, whose correction ${correction} still holds; if that is outdated, give both ids to \`${command}\``,
          note.place,
        ),
      );
    }
    const overruled = predecessor?.isCorrected ? hides : predecessor?.overrules;
    const metadata = {
      ...(fields['metadata'] as Fields),
      ...(await this.#placeOf(note)),
      [originKeys.changed]: changedMs,
      ...(this.#tree.checkout && { [originKeys.checkout]: this.#tree.checkout.id }),
      ...(overruled !== undefined && { [metadataKeys.supersedes]: overruled }),
    };
    return {
      ...note,
      ...(hides !== undefined && { hides }),
      fields: { when: new Date(whenMs).toISOString(), ...fields, metadata },
    };
  }

  /** A note outside of a repository has no project, so it records its place. */
  async #placeOf({ name, fields }: NewNote): Promise<Fields> {
    if (this.#tree.project !== undefined) return {};
    const folder = dirname(sourceOf(this.#tree, name));
    if (!this.#marks.has(folder)) this.#marks.set(folder, await marksOfPlace(this.#import.cli, folder));
    return placeMetadata(this.#marks.get(folder)!, fields['tags']);
  }

  /** The id of the correction that holds for a note, unless it is later than the edit. A commit has whole seconds. */
  async #correctionBefore({ id }: StoredNote, changedMs: number): Promise<string | undefined> {
    const { cli, node } = this.#import;
    const { memories } = await withRetries(cli, () => node!.history(id, this.#space));
    const [latest] = memories.toSorted((a, b) => Date.parse(b.stored_at) - Date.parse(a.stored_at));
    const yields = latest && filePrefixIn(latest.id) === undefined && Date.parse(latest.stored_at) < changedMs + 1_000;
    return yields ? latest.id : undefined;
  }

  async #list(page: Parameters<ApiClient['list']>[0]): ReturnType<ApiClient['list']> {
    const { cli, node, options } = this.#import;
    if (node === undefined) return { memories: [] };
    return withRetries(cli, async () => {
      // Another person may have personal notes from a repository with the same name.
      const found = await node.list({ ...page, owners: 'own' });
      if (found.partial === undefined || options.sync !== true) return found;
      throw new EngramError('unavailable', `the stored notes cannot be read in full: ${found.partial}`, {
        hint: 'Nothing was removed. Sync again when the cluster is healthy.',
      });
    });
  }

  async #store(plan: NotesPlan, notes: readonly NewNote[] = []): Promise<void> {
    if (notes.length === 0) return;
    const { sender, report, options, onStep } = this.#import;
    report.lines += notes.length;
    let open = await this.#withoutFormerlyForgotten(notes);
    while (open.length > 0) {
      const lines = new Map<Line, NewNote>();
      for (const note of open) {
        const id = withGeneration(note.id, note.generation);
        const line = lineOf(
          { kind: 'draft', place: note.place, fields: note.fields, id, isDerived: true },
          options.space,
        );
        if (line.kind === 'draft') lines.set(line, note);
        else {
          report.lines -= 1;
          report.add(line);
          plan.fail(note.name);
        }
      }
      const results = new Map<Line, BatchLine>();
      const taken: NewNote[] = [];
      let displaced: NewNote[] = [];
      try {
        await sender.send([...lines.keys()], results);
        const ofOthers = await this.#heldByOthers(results);
        for (const line of ofOthers) results.delete(line);
        displaced = ofOthers.map((line) => lines.get(line)!);
      } finally {
        for (const [line, result] of results) {
          if (result.outcome === 'stored') this.#changes.stored += 1;
          const note = lines.get(line)!;
          if (result.outcome === 'stored' && note.hides !== undefined) {
            report.superseded += 1;
            report.add(remark(`an edited note supersedes its correction ${note.hides}`, note.place));
          }
          if (result.error?.code === 'id_forgotten') taken.push(note);
          else if (report.count(line, result)) this.#counts.get(note.name)!.newIds.push(line.id as string);
          else plan.fail(note.name);
        }
      }
      open = await this.#underFreeIds(plan, taken);
      open = [...open, ...displaced.map((note) => ({ ...note, generation: note.generation + 1 }))];
    }
    onStep();
  }

  /** The lines whose ids another person's equal notes have. */
  async #heldByOthers(results: ReadonlyMap<Line, BatchLine>): Promise<Line[]> {
    if (this.#tree.places[0].project !== personal) return [];
    const isTaken = ({ outcome, error }: BatchLine) => (error ? error.code === 'id_conflict' : outcome !== 'stored');
    const taken = [...results.keys()].filter((line) => isTaken(results.get(line)!));
    const own = new Set<unknown>();
    const prefixes = new Set(taken.map(({ id }) => filePrefixIn(id as string)!));
    const areReadable = await inBatches([...prefixes], requestsAtOnce, (prefix) =>
      eachWithPrefix({ list: (page) => this.#list(page) }, { space: this.#space, prefix }, ({ id }) => own.add(id)),
    );
    return areReadable.includes(false) ? [] : taken.filter(({ id }) => !own.has(id));
  }

  /** A note that was forgotten under a former id gets a tombstone under its present one. */
  async #withoutFormerlyForgotten(notes: readonly NewNote[]): Promise<readonly NewNote[]> {
    if (this.#import.options.restore === true) return notes;
    const forgotten = new Map<NewNote, string>();
    await inBatches(
      notes.filter(({ formerIds }) => formerIds.length > 0),
      requestsAtOnce,
      async (note) => {
        for (const id of note.formerIds)
          if (await this.#tombstones.isForgottenOnPurpose(id))
            forgotten.set(note, withGeneration(note.id, await this.#tombstones.openGeneration(note.id, 0)));
      },
    );
    await this.#tombstones.bury([...forgotten.values()]);
    this.#changes.forgotten += forgotten.size;
    for (const note of forgotten.keys()) this.#countForgotten(note);
    return notes.filter((note) => !forgotten.has(note));
  }

  /** Of notes whose ids are forgotten, those that may return, each with its next generation. */
  async #underFreeIds(plan: NotesPlan, notes: readonly NewNote[]): Promise<NewNote[]> {
    const generations = new Map<NewNote, number>();
    await inBatches(notes, requestsAtOnce, async (note) =>
      generations.set(note, await this.#tombstones.openGeneration(note.id, note.generation)),
    );
    const onPurpose = notes.filter((note) => generations.get(note) === note.generation);
    await inBatches(notes, requestsAtOnce, async (note) => {
      const generation = generations.get(note)!;
      if (generation === note.generation || this.#import.options.force === true) return;
      if (!(await this.#deletions?.isLater(withGeneration(note.id, generation - 1), note.name))) return;
      generations.set(note, note.generation);
      this.#countDeleted(plan, note);
    });
    if (this.#import.options.restore === true) {
      await this.#tombstones.remove(onPurpose.map(({ id, generation }) => withGeneration(id, generation)));
      this.#changes.forgotten += onPurpose.length;
      for (const note of onPurpose) generations.set(note, note.generation + 1);
    } else for (const note of onPurpose) this.#countForgotten(note);
    return notes.flatMap((note) => {
      const generation = generations.get(note)!;
      return generation === note.generation ? [] : { ...note, generation };
    });
  }

  #countForgotten({ name, place }: NewNote): void {
    this.#import.report.forgotten += 1;
    this.#import.report.add(remark(forgottenRemark, place));
    this.#counts.get(name)!.forgotten += 1;
  }

  #countDeleted(plan: NotesPlan, { name, place }: NewNote): void {
    plan.spare(name);
    this.#import.report.forgotten += 1;
    this.#import.report.add(remark(deletedRemark, place));
  }

  async #renewCorrections(plan: NotesPlan, ages: FileAges): Promise<void> {
    await inBatches([...plan.corrected], requestsAtOnce, async ([note, name]) => {
      const staysDeleted = async (id: string): Promise<boolean> =>
        this.#import.options.force !== true &&
        ((await ages.lags(name)) || (await this.#deletions?.isLater(id, name)) === true);
      const count = (await this.#standIns?.forgetAfter(note, staysDeleted)) ?? 0;
      this.#changes.stored -= count;
      this.#changes.forgotten += count;
    });
  }

  async #removeOutdated(plan: NotesPlan): Promise<readonly StoredNote[]> {
    const { report, options, onStep } = this.#import;
    const going: StoredNote[] = [];
    const deleted: StoredNote[] = [];
    for (const { note, verdict, isRecognised } of plan.leftovers()) {
      const mayGo =
        verdict === 'outdated' || ((verdict === 'doubtful' || verdict === 'moved') && options.force === true);
      if (mayGo && options.sync === true) {
        going.push(note);
        // A note that its file still has was only stored again.
        if (note.isInPlace && !(isRecognised && this.#counts.has(note.name))) deleted.push(note);
      } else {
        plan.unsettled.add(note.name);
        // Without a sync, a note of release 0.2.0 whose text is unchanged is no news.
        const isNews = options.sync === true || !(isRecognised && note.prefix === undefined);
        if (isNews) report.add(remark(remarks[verdict], sourceOf(this.#tree, note.name)));
      }
    }
    this.#changes.stored += (await this.#standIns?.storeFor(going)) ?? 0;
    const marks = (await this.#deletions?.marksFor(deleted)) ?? [];
    for (let at = 0; at < marks.length; at += removalsAtOnce)
      this.#changes.forgotten += await this.#tombstones.bury(marks.slice(at, at + removalsAtOnce));
    for (let at = 0; at < going.length; at += removalsAtOnce) {
      const notes = going.slice(at, at + removalsAtOnce);
      await this.#tombstones.remove(notes.map(({ id }) => id));
      for (const { name, text } of notes) report.removed(sourceOf(this.#tree, name), text);
      this.#changes.stored -= notes.length;
      this.#changes.forgotten += 2 * notes.length;
      onStep();
    }
    return going;
  }
}
