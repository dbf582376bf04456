/** The Markdown files of a folder and its subfolders. Each repository in it is a tree of its own. */
import { isAscii, isUtf8 } from 'node:buffer';
import { createReadStream, readFileSync, statSync, type Dirent } from 'node:fs';
import { readdir, realpath } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, extname, sep } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { UsageError } from '@engram/common/usage-error';
import { repositoryOf, type Repository } from '@engram/agents/projects/project';
import type { Terminal } from '@engram/terminal';
import { Checkout } from './checkout.js';
import { markedEncodingOf } from './decoder.js';
import { failure, remark, type Entry } from './entries.js';
import { notesExtensions } from './form.js';
import { isIgnored, rulesAbove, withRules } from './ignore-rules.js';
import { foldersOf, nameOf, originOf, sourceOf, type NotesFile, type NotesTree } from './notes-tree.js';
import { readMarkdown, type NotesOrigin } from './read-markdown.js';
import { documentBytesMax, openText } from './text.js';
import { reasonOf, Unreadable } from './unreadable.js';

/** A folder above these limits was most likely named by mistake, so nothing of it is imported. */
const filesMax = 10_000;
const namesMax = 200_000;

const skipped = /\/(node_modules|\.git|\.hg|\.svn|\.?venv|\.obsidian|\.trash|logseq\/(bak|version-files|\.recycle))$/;

export interface FolderOptions {
  readonly env: Terminal['env'];
  /** Without links. */
  readonly home: string;
  readonly encoding: string | undefined;
  readonly honoursIgnore: boolean;
  readonly mayBeEmpty: boolean;
  readonly onRead: (bytes: number) => void;
}

export class NoNotes extends UsageError {}

export interface Folder {
  readonly trees: readonly NotesTree[];
  /** What was left out, and what could not be listed. */
  readonly entries: readonly Entry[];
}

/** @throws NoNotes, or another UsageError for a folder with far more than notes */
export async function openFolder(name: string, options: FolderOptions): Promise<Folder> {
  const root = await realpath(name);
  if (root === dirname(root) || root === homedir())
    throw new UsageError(`${name} is the root or the home directory`, 'Name the directory that has the notes.');
  const walk = new Walk(name, root, options);
  await walk.addTree(root, await repositoryOf(root, options.home));
  if (walk.files === 0 && !options.mayBeEmpty)
    throw new NoNotes(
      `${name} is a directory without Markdown files${walk.hasIgnored ? ', apart from what Git ignores' : ''}`,
      `Nothing was changed. ${adviceWithoutNotes(walk)}`,
    );
  return walk;
}

/** A folder of other files was named by mistake, and `--force` would not import them. */
function adviceWithoutNotes({ hasIgnored, otherFile }: Walk): string {
  if (hasIgnored) return '--no-ignore reads ignored files too.';
  if (otherFile !== undefined)
    return `Only notes and chats are read from a directory, so import a file such as ${otherFile} by itself.`;
  return 'Name a file, or a directory of notes. If all its notes are gone for good, use --sync --force.';
}

class Walk implements Folder {
  readonly trees: NotesTree[] = [];
  readonly entries: Entry[] = [];
  files = 0;
  hasIgnored = false;
  /** The first one that is neither notes nor hidden. */
  otherFile: string | undefined;
  #names = 0;
  readonly #projects = new Set<string | undefined>();
  readonly #given: string;
  readonly #root: string;
  readonly #options: FolderOptions;

  constructor(given: string, root: string, options: FolderOptions) {
    this.#given = given;
    this.#root = root;
    this.#options = options;
  }

  async addTree(top: string, repository: Repository | undefined): Promise<void> {
    const { env, home, honoursIgnore } = this.#options;
    const checkout = repository && (await Checkout.open(repository.root, top, env));
    const ignored = honoursIgnore ? await checkout?.ignored() : undefined;
    // Where Git does not answer, its files are read.
    const readsRules = honoursIgnore && ignored === undefined;
    const origin = originOf(top, repository);
    const [files, unread, leftOut]: [NotesFile[], string[], string[]] = [[], [], []];
    const inTree = (path: string): string => nameOf(path.slice(top.length + 1));
    this.#projects.add(repository?.ids[0]);
    const folders = [{ folder: top, outer: readsRules ? await rulesAbove(top, repository) : [] }];
    for (const { folder, outer } of folders) {
      let children: Dirent[];
      let rules = outer;
      try {
        children = await readdir(folder, { withFileTypes: true });
        if (readsRules && children.some(({ name }) => name === '.gitignore')) rules = await withRules(outer, folder);
      } catch (error) {
        if (folder === this.#root) throw error;
        this.entries.push(failure(this.#shown(folder), reasonOf(error)));
        unread.push(inTree(folder));
        continue;
      }
      if (folder !== top && children.some(({ name }) => name === '.git')) {
        const inner = await repositoryOf(folder, home);
        if (inner?.root === folder) {
          unread.push(inTree(folder));
          // Two checkouts would overwrite each other's notes.
          if (!this.#projects.has(inner.ids[0])) await this.addTree(folder, inner);
          else this.entries.push(remark('a further checkout of a repository was left out', this.#shown(folder)));
          continue;
        }
      }
      this.#names += children.length;
      for (const child of children.sort((a, b) => (a.name < b.name ? -1 : 1))) {
        const path = folder + sep + child.name;
        const leaveOut = (what: string): void => {
          this.entries.push(remark(`${what} was left out`, this.#shown(path)));
          leftOut.push(inTree(path));
        };
        // iCloud Drive leaves `.notes.md.icloud` in place of a file that is not on this Mac.
        const evicted = /^\.(.+)\.icloud$/.exec(child.name)?.[1];
        if (evicted !== undefined && isNotes(evicted)) {
          this.entries.push(failure(this.#shown(folder + sep + evicted), 'is only in iCloud; download it'));
          unread.push(inTree(folder + sep + evicted));
        } else if (skipped.test(nameOf(path))) leaveOut('a directory of tools or packages');
        else if (child.isSymbolicLink()) {
          if (!(await leadsInto(path, this.#root))) leaveOut('a link that leads out of the directory');
        } else if (!child.isDirectory() && !(child.isFile() && isNotes(child.name))) {
          if (!child.name.startsWith('.')) this.otherFile ??= this.#shown(path);
          leaveOut(
            child.name.endsWith('.jsonl')
              ? 'a file of JSON Lines, which --from transcript reads if it is a chat,'
              : 'a file that is not Markdown',
          );
        } else if (ignored?.has(inTree(path)) ?? isIgnored(rules, path, child.isDirectory())) {
          this.hasIgnored = true;
          leaveOut('what Git ignores');
        } else if (child.isDirectory()) folders.push({ folder: path, outer: rules });
        else {
          const name = inTree(path);
          this.files += 1;
          const of = { source: sourceOf(origin, name), project: repository?.name, folders: foldersOf(origin, name) };
          files.push({ name, path, read: () => this.#read(path, of) });
        }
      }
      this.#checkSize();
    }
    const present = new Set(files.map(({ name }) => name));
    for (const name of checkout?.absent ?? []) if (!present.has(name)) unread.push(name);
    // A repository without notes may be a submodule that is not checked out.
    if (files.length > 0 || top === this.#root) this.trees.push({ ...origin, checkout, files, unread, leftOut });
  }

  #checkSize(): void {
    if (this.files > filesMax || this.#names > namesMax)
      throw new UsageError(
        `${this.#given} has more than ${this.files > filesMax ? `${filesMax} Markdown files` : `${namesMax} files`}`,
        'Name the directory that has the notes.',
      );
  }

  #shown(path: string): string {
    return path.slice(this.#root.length + 1);
  }

  async *#read(path: string, origin: NotesOrigin): AsyncGenerator<Entry> {
    try {
      const text = await openText('the file', this.#bytesOf(path), this.#options.encoding);
      yield* readMarkdown(text, { ...origin, shown: this.#shown(path) });
    } catch (error) {
      yield failure(this.#shown(path), reasonOf(error));
    }
  }

  /** A stream costs several times as much as the parsing of a short note. */
  async *#bytesOf(path: string): AsyncGenerator<Buffer> {
    const { size } = statSync(path);
    this.#options.onRead(size);
    // Lets Ctrl-C through.
    await setImmediate();
    if (size > documentBytesMax) return yield* createReadStream(path);
    const bytes = readFileSync(path);
    refuseGarbling(bytes, this.#options.encoding);
    yield bytes;
  }
}

/** The encoding of one file is easily named for its whole folder, which would garble the others and replace their notes. */
function refuseGarbling(bytes: Buffer, encoding = 'utf-8'): void {
  if (encoding === 'utf-8' || markedEncodingOf(bytes) !== undefined || !isUtf8(bytes)) return;
  const staysIntact = encoding.startsWith('utf-16') ? bytes.length === 0 || bytes.includes(0) : isAscii(bytes);
  if (!staysIntact) throw new Unreadable('the file', `is UTF-8, so import it without --encoding ${encoding}`);
}

/** macOS writes `._notes.md` beside a file on foreign disks. */
function isNotes(name: string): boolean {
  return notesExtensions.includes(extname(name).toLowerCase()) && !name.startsWith('._');
}

/** The target of such a link is read under its own name. */
async function leadsInto(link: string, root: string): Promise<boolean> {
  const target = await realpath(link).catch(() => '');
  return `${target}${sep}`.startsWith(`${root}${sep}`);
}
