/** When the files of a tree were last changed, and whether another checkout has stored a later state of them. */
import { statSync } from 'node:fs';
import { basename } from 'node:path';
import type { NotesTree } from './notes-tree.js';
import type { StoredNote, StoredNotes } from './stored-notes.js';

export class FileAges {
  readonly #tree: NotesTree;
  readonly #stored: StoredNotes['files'];
  readonly #paths: ReadonlyMap<string, string>;
  readonly #changed = new Map<string, Promise<number | undefined>>();
  readonly #isShared: boolean;

  constructor(tree: NotesTree, stored: StoredNotes['files']) {
    this.#tree = tree;
    this.#stored = stored;
    this.#paths = new Map(tree.files.map(({ name, path }) => [name, path]));
    this.#isShared = [...stored.values()].some((notes) => notes.some((note) => this.#isOfOther(note)));
  }

  /** The time of its last commit, or else that of the file. Undefined for a file that this checkout never had. */
  changedMs(name: string): Promise<number | undefined> {
    if (!this.#changed.has(name)) this.#changed.set(name, this.#find(name));
    return this.#changed.get(name)!;
  }

  /** A checkout may undo what it has stored itself, as after a change of branch. */
  async lags(name: string): Promise<boolean> {
    if (!this.#isShared) return false;
    if (await this.#tree.checkout!.isBehind(this.inGit(name))) return true;
    const others = this.#stored.get(name)?.filter((note) => this.#isOfOther(note)) ?? [];
    if (others.length === 0) return false;
    const ownMs = (await this.changedMs(name)) ?? -Infinity;
    return others.some(({ changedMs = -Infinity }) => changedMs > ownMs);
  }

  async #find(name: string): Promise<number | undefined> {
    const [{ checkout }, path] = [this.#tree, this.#paths.get(name)];
    const isEdited = await checkout?.isEdited(this.inGit(name));
    const committedMs = isEdited === false ? await checkout!.committedMs(this.inGit(name)) : undefined;
    const fileMs = path === undefined ? undefined : statSync(path, { throwIfNoEntry: false })?.mtime.getTime();
    const ms = committedMs ?? fileMs ?? (isEdited ? Date.now() : undefined);
    if (ms === undefined) return undefined;
    // A whole second would be taken for the stated time of an event.
    const pastMs = Math.min(Math.max(0, ms), Date.now());
    return pastMs % 1_000 === 0 ? pastMs + 1 : pastMs;
  }

  #isOfOther({ checkout }: StoredNote): boolean {
    return checkout !== undefined && this.#tree.checkout !== undefined && checkout !== this.#tree.checkout.id;
  }

  /** A file that is imported by itself has no name in its tree. */
  inGit(name: string): string {
    return name || basename(this.#paths.get(name)!).normalize();
  }
}
