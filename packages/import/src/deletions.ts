/**
 * Keeps a lagging clone from bringing back a text that was only deleted. No stored note shows the later state of such a file,
 * so the sync that removes the text leaves marks, as in `tombstones.ts`: one for each commit of the file that it has left behind,
 * and one that names its checkout, which may undo the removal.
 */
import { filePrefixIn } from '@engram/agents/origins';
import type { Checkout } from './checkout.js';
import type { FileAges } from './file-ages.js';
import type { StoredNote } from './stored-notes.js';
import type { Tombstones } from './tombstones.js';

/** Of each file, in one sync. */
const commitsMax = 64;

export class Deletions {
  readonly #checkout: Checkout;
  readonly #ages: FileAges;
  readonly #tombstones: Tombstones;

  constructor(checkout: Checkout, ages: FileAges, tombstones: Tombstones) {
    this.#checkout = checkout;
    this.#ages = ages;
    this.#tombstones = tombstones;
  }

  /** The marks to leave before these notes are removed. */
  async marksFor(notes: readonly StoredNote[]): Promise<string[]> {
    if (notes.length === 0) return [];
    const names = new Set(notes.map(({ name }) => this.#ages.inGit(name)));
    const commits = await this.#checkout.commitsTo([...names]);
    const marks = new Set<string>();
    for (const note of notes) {
      marks.add(this.#ownMarkOf(note.id));
      for (const ms of commits.get(this.#ages.inGit(note.name))?.slice(0, commitsMax) ?? [])
        marks.add(commitMarkOf(note.id, ms));
    }
    return [...marks];
  }

  /** Whether another checkout has removed the note with this id, and was past the commit that this one has of its file. */
  async isLater(id: string, name: string): Promise<boolean> {
    if (await this.#checkout.isEdited(this.#ages.inGit(name))) return false;
    const ms = await this.#ages.changedMs(name);
    if (ms === undefined || !(await this.#tombstones.hasMark(commitMarkOf(id, ms)))) return false;
    return !(await this.#tombstones.hasMark(this.#ownMarkOf(id)));
  }

  #ownMarkOf(id: string): string {
    return `${id}.removed-by.${this.#checkout.id}`;
  }
}

/** A commit has whole seconds. */
const commitMarkOf = (id: string, ms: number): string => `${filePrefixIn(id)}left.${Math.floor(ms / 1_000)}`;
