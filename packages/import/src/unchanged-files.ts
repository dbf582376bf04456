/**
 * Lets an import of a large tree skip the files that have not changed since the last one. It is only a cache, and may be
 * deleted. If the space has lost nothing and gained only memories with generated ids, the node still has the notes of
 * those files. Otherwise their ids are compared with a list.
 */
import { statSync } from 'node:fs';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { EngramError, Random, UlidFactory } from '@engram/kernel';
import { version } from '@engram/common/version';
import type { ApiClient } from '@engram/contract/client/api-client';
import type { Terminal } from '@engram/terminal';
import { homeOf } from '@engram/terminal/home-paths';
import { digest } from '@engram/common/digest';
import type { NotesTree } from './notes-tree.js';

/** A smaller tree is read in about the time that the program needs to start. */
const filesMin = 200;
/** Raised when unchanged files give other notes. */
const layout = 4;
/** FAT keeps times to two seconds, so a file that is younger could change again unnoticed. */
const settledMs = 2_500;

/** `others` are the memories of the space, without those whose ids were generated after `since`. */
interface Counts {
  readonly since: string;
  readonly others: number;
  readonly forgotten: number;
}

/** `stamp` is empty for a file that has to be read again. `ids` is a hash of the ids of its stored notes. */
type FileRecord = readonly [name: string, stamp: string, notes: number, forgotten: number, ids: string];

interface Cached {
  readonly counts: Counts;
  readonly files: readonly FileRecord[];
}

export class UnchangedFiles {
  /** By name. The files that the node agrees with. */
  readonly records = new Map<string, FileRecord>();
  /** The names of all others, also of those that are gone. Undefined if the notes of all files have to be listed. */
  changed: Set<string> | undefined;
  readonly #node: ApiClient;
  readonly #space: string;
  readonly #file: string;
  readonly #stamps: ReadonlyMap<string, string>;
  #before: Counts | undefined;

  private constructor(node: ApiClient, space: string, file: string, tree: NotesTree) {
    this.#node = node;
    this.#space = space;
    this.#file = file;
    const nowMs = Date.now();
    this.#stamps = new Map(tree.files.map(({ name, path }) => [name, stampOf(path, nowMs)]));
  }

  /**
   * Undefined for a small tree, and for a key that may not see which node this is.
   *
   * @param settings Whatever else decides the notes of a file.
   * @param isUsed If false, the cache is only written.
   */
  static async open(
    { env }: Terminal,
    node: ApiClient,
    space: string,
    tree: NotesTree,
    settings: unknown,
    isUsed: boolean,
  ): Promise<UnchangedFiles | undefined> {
    if (tree.files.length < filesMin) return undefined;
    const status = await node.statusIfAllowed();
    if (status === undefined) return undefined;
    const { node: nodeId, data_directory: directory } = status;
    const caches = env['XDG_CACHE_HOME'] || env['LOCALAPPDATA'] || join(homeOf(env), '.cache');
    const name = digest([layout, version, nodeId, directory, space, tree.places, tree.source, settings], 32);
    const cache = new UnchangedFiles(node, space, join(caches, 'engram', 'imports', `${name}.json`), tree);
    cache.#before = await cache.#counts(idAt(Date.now()));
    if (isUsed) await cache.#load();
    return cache;
  }

  /** Takes the files that need no work out of the listed ones, and drops the records of all others. */
  reconcile(listed: Map<string, readonly { readonly id: string }[]>): void {
    for (const [name, [, , , , ids]] of this.records) {
      const notes = listed.get(name);
      if (notes === undefined && this.changed !== undefined) continue;
      if (ids === hashOf(notes?.map(({ id }) => id) ?? [])) listed.delete(name);
      else this.records.delete(name);
    }
  }

  /** Records that the node has the notes of a file as they were when the import began. */
  settle(name: string, notes: number, forgotten: number, ids: readonly string[]): void {
    this.records.set(name, [name, this.#stamps.get(name)!, notes, forgotten, hashOf(ids)]);
  }

  /** @param open The files, also vanished ones, of which the node has other notes. */
  async save(open: ReadonlySet<string>, own: { readonly stored: number; readonly forgotten: number }): Promise<void> {
    if (this.#before === undefined) return;
    const { since, others, forgotten } = this.#before;
    // The next import compares the space with these, so it notices what others have changed meanwhile.
    const counts = { since, others: others + own.stored, forgotten: forgotten + own.forgotten };
    for (const name of open) this.records.set(name, [name, '', 0, 0, '']);
    const draft = `${this.#file}.${process.pid}`;
    try {
      await mkdir(dirname(this.#file), { recursive: true, mode: 0o700 });
      await writeFile(draft, JSON.stringify({ counts, files: [...this.records.values()] }), { mode: 0o600 });
      await rename(draft, this.#file);
    } catch {
      // The next import reads every file.
    }
  }

  async #load(): Promise<void> {
    const cached = await readFile(this.#file, 'utf8')
      .then((text) => JSON.parse(text) as Partial<Cached> | null)
      .catch(() => undefined);
    if (typeof cached?.counts?.since !== 'string' || !Array.isArray(cached.files)) return;
    const changed = new Set(this.#stamps.keys());
    for (const record of cached.files as readonly FileRecord[]) {
      const [name, stamp] = record;
      if (stamp === '' || stamp !== this.#stamps.get(name)) changed.add(name);
      else if (changed.delete(name)) this.records.set(name, record);
    }
    const counts = await this.#counts(cached.counts.since);
    if (counts?.others === cached.counts.others && counts.forgotten === cached.counts.forgotten) this.changed = changed;
  }

  /** Undefined if they cannot be had cheaply. */
  async #counts(since: string): Promise<Counts | undefined> {
    try {
      const { memories, forgotten } = await this.#node.space(this.#space);
      for (const limit of [10, 1_000]) {
        const page = await this.#node.list({ space: this.#space, cursor: since, limit });
        const generated = page.memories.filter(({ id }) => /^[0-7][\dA-Z]{25}$/.test(id)).length;
        if (page.next === undefined || generated < page.memories.length)
          return { since, others: memories - generated, forgotten };
      }
      return undefined;
    } catch (error) {
      if (!(error instanceof EngramError)) throw error;
      return error.code === 'space_not_found' ? { since, others: 0, forgotten: 0 } : undefined;
    }
  }
}

const hashOf = (ids: readonly string[]): string => digest(ids.toSorted(), 16);

function stampOf(path: string, nowMs: number): string {
  try {
    const { size, mtimeMs, ctimeMs, ino } = statSync(path);
    return nowMs - mtimeMs < settledMs ? '' : `${size} ${mtimeMs} ${ctimeMs} ${ino}`;
  } catch {
    return '';
  }
}

/** The start of the ULIDs of that time. */
function idAt(ms: number): string {
  return new UlidFactory(Random.fromSeed(0)).next(ms).slice(0, 10);
}
