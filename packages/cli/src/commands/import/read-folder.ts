/** The Markdown files of a folder and its subfolders. */
import { createReadStream } from 'node:fs';
import { readdir, realpath } from 'node:fs/promises';
import { homedir } from 'node:os';
import { basename, dirname, extname, join, relative, sep } from 'node:path';
import { UsageError } from '../failures.js';
import { encodingAdvice } from './encodings.js';
import { failure, remark, type Entry } from './entries.js';
import { notesExtensions } from './form.js';
import { originOf } from './notes-origin.js';
import { readMarkdown } from './read-markdown.js';
import { openText } from './text.js';
import { UnknownEncoding, Unreadable } from './unreadable.js';

/** A folder above these limits was most likely named by mistake, so nothing of it is imported. */
const filesMax = 10_000;
const namesMax = 200_000;

const skipped = new Set(['node_modules', '.git', '.hg', '.svn', '.venv', 'venv', '.obsidian', '.trash']);

/** File names that say nothing about their notes. */
const usualNames = /^(memory|memories|claude|agents|gemini|readme|notes|index)(\.local)?$/i;

interface FolderOptions {
  readonly home: string;
  readonly encoding: string | undefined;
  readonly onRead: (bytes: number) => void;
}

/** @throws UsageError for a folder without notes, or with far more than notes */
export async function openFolder(name: string, options: FolderOptions): Promise<AsyncIterable<Entry>> {
  const root = await realpath(name);
  if (root === dirname(root) || root === homedir())
    throw new UsageError(`${name} is the root or the home directory`, 'Name the directory that has the notes.');
  const { files, entries } = await listNotes(name, root);
  if (files.length === 0)
    throw new UsageError(`${name} is a directory without Markdown files`, 'Name a file, or a directory of notes.');
  return (async function* () {
    yield* entries;
    for (const file of files) yield* readFile(file, relative(root, file), options);
  })();
}

async function listNotes(name: string, root: string): Promise<{ files: string[]; entries: Entry[] }> {
  const files: string[] = [];
  const entries: Entry[] = [];
  const folders = [root];
  let names = 0;
  for (const folder of folders) {
    const children = await readdir(folder, { withFileTypes: true }).catch((error: unknown) => {
      if (folder === root) throw error;
      entries.push(failure(relative(root, folder), reasonOf(error)));
      return [];
    });
    names += children.length;
    for (const child of children.sort((a, b) => (a.name < b.name ? -1 : 1))) {
      const path = join(folder, child.name);
      const leaveOut = (what: string): unknown => entries.push(remark(`${what} was left out`, relative(root, path)));
      // macOS writes `._notes.md` beside a file on foreign disks.
      const isNotes = notesExtensions.includes(extname(path).toLowerCase()) && !child.name.startsWith('._');
      if (skipped.has(child.name)) leaveOut('a directory of tools or packages');
      else if (child.isDirectory()) folders.push(path);
      else if (child.isFile() && isNotes) files.push(path);
      // A link in a repository may lead to any file of the user.
      else if (!child.isSymbolicLink()) leaveOut('a file that is not Markdown');
      else if (!(await leadsInto(path, root))) leaveOut('a link that leads out of the directory');
    }
    if (files.length > filesMax || names > namesMax)
      throw new UsageError(
        `${name} has more than ${files.length > filesMax ? `${filesMax} Markdown files` : `${namesMax} files`}`,
        'Name the directory that has the notes.',
      );
  }
  return { files, entries };
}

/** The target of such a link is read under its own name. */
async function leadsInto(link: string, root: string): Promise<boolean> {
  const target = await realpath(link).catch(() => '');
  return `${target}${sep}`.startsWith(`${root}${sep}`);
}

async function* readFile(path: string, name: string, { home, encoding, onRead }: FolderOptions): AsyncGenerator<Entry> {
  const stem = basename(path, extname(path));
  const bytes = createReadStream(path);
  try {
    const subject = usualNames.test(stem) ? undefined : stem;
    const text = await openText('the file', bytes, encoding);
    yield* readMarkdown(text, { ...(await originOf(path, home)), prefix: `${name}, `, subject });
  } catch (error) {
    yield failure(name, reasonOf(error));
  } finally {
    onRead(bytes.bytesRead);
    bytes.destroy();
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof UnknownEncoding) return `${error.message}; ${encodingAdvice}`;
  if (error instanceof Unreadable) return error.message;
  if (error instanceof Error && 'syscall' in error) return `cannot be read: ${error.message}`;
  throw error;
}
