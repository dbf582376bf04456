/** The transcripts and exports of chats in a folder and its subfolders. */
import { createReadStream } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, extname, join, posix, resolve } from 'node:path';
import { UsageError } from '@engram/common/usage-error';
import { isPlainTranscript, isTranscript } from './chat-events.js';
import { chatExportName, isChatExport } from './chat-export-form.js';
import { otherFile } from './chat-remarks.js';
import { failure, remark, type Entry } from './entries.js';
import type { TranscriptOptions } from './exchange-parts.js';
import { nameOf } from './notes-tree.js';
import { readChatExport } from './read-chat-export.js';
import type { Folder } from './read-folder.js';
import { readTranscript } from './read-transcript.js';
import { checkText, openText, type Text } from './text.js';
import { reasonOf } from './unreadable.js';

const amongNotes = 'the exchanges of an export of chats count as notes here; --from markdown leaves them out';
const namesMax = 200_000;
/** The clients keep the work of subagents and long outputs beside a session. */
const skipped = new Set(['subagents', 'tool-results', 'node_modules', '.git']);

export interface ChatFolderOptions extends Pick<TranscriptOptions, 'home' | 'keepsSecrets'> {
  readonly encoding: string | undefined;
  readonly onRead: (bytes: number) => void;
  /** See `marksOfPlace`. */
  readonly marksOf: (folder: string) => Promise<readonly string[]>;
}

/** Undefined if there is no transcript. */
export async function openChatFolder(
  given: string,
  options: ChatFolderOptions,
): Promise<AsyncIterable<Entry> | undefined> {
  const root = resolve(given);
  const [folders, names, entries]: [string[], string[], Entry[]] = [[''], [], []];
  const exports: string[] = [];
  const others: string[] = [];
  let seen = 0;
  for (const folder of folders) {
    const children = await readdir(join(root, folder), { withFileTypes: true }).catch((error: unknown) => {
      if (folder === '') throw error;
      entries.push(failure(folder, reasonOf(error)));
      return [];
    });
    if ((seen += children.length) > namesMax)
      throw new UsageError(`${given} has more than ${namesMax} files`, 'Name the directory that has the transcripts.');
    for (const child of children.sort((a, b) => (a.name < b.name ? -1 : 1))) {
      const name = join(folder, child.name);
      if (child.isDirectory() && !skipped.has(child.name)) folders.push(name);
      else if (child.isFile() && /^(?!\._).*\.(jsonl|txt)$/.test(child.name)) names.push(name);
      else if (child.isFile() && chatExportName.test(child.name)) exports.push(name);
      else others.push(name);
    }
  }
  const transcripts = await allIfAny(root, names, options, ({ head }) => isTranscript(head));
  const chosen = new Set([...transcripts, ...(await allIfAny(root, exports, options, isChatExport))]);
  async function* all(): AsyncGenerator<Entry> {
    yield* entries;
    for (const name of chosen) yield* readFile(join(root, name), name, options);
    for (const name of [...others, ...exports, ...names]) if (!chosen.has(name)) yield otherFile(name);
  }
  return chosen.size === 0 ? undefined : all();
}

/**
 * The unpacked exports that the walk of a directory of notes has left out, and its entries without them. A file that lies
 * in a repository, or beside notes without the page `chat.html`, is none: it may be an example.
 */
export async function openExportsAmong(
  given: string,
  { trees, entries }: Folder,
  options: ChatFolderOptions,
): Promise<{ chats: AsyncIterable<Entry>; entries: readonly Entry[] } | undefined> {
  const top = trees.find(({ project }) => project === undefined);
  if (top === undefined) return undefined;
  const withNotes = new Set(top.files.map(({ name }) => posix.dirname(name)));
  const leftOut = new Set(top.leftOut);
  const isExport = (name: string): boolean => {
    const folder = posix.dirname(name);
    const isUnpacked = !withNotes.has(folder) || leftOut.has(posix.join(folder, 'chat.html'));
    return leftOut.has(name) && chatExportName.test(posix.basename(name)) && isUnpacked;
  };
  const places = entries.flatMap((entry) => (entry.kind === 'remark' ? (entry.place ?? []) : []));
  const root = resolve(given);
  const names = places.filter((place) => isExport(nameOf(place)));
  const chosen = new Set(await allIfAny(root, names, options, isChatExport));
  if (chosen.size === 0) return undefined;
  const folders = new Set([...chosen].map((name) => dirname(name)));
  const beside = new Set(places.filter((place) => folders.has(dirname(place))));
  async function* chats(): AsyncGenerator<Entry> {
    for (const name of chosen) {
      yield remark(amongNotes, name);
      yield* readFile(join(root, name), name, options);
    }
    for (const name of beside.difference(chosen)) yield otherFile(name);
  }
  return {
    chats: chats(),
    entries: entries.filter((entry) => entry.kind !== 'remark' || !beside.has(entry.place ?? '')),
  };
}

/** All files if one has the form, so that a damaged one is reported. */
async function allIfAny(
  root: string,
  names: readonly string[],
  { encoding }: ChatFolderOptions,
  hasForm: (text: Pick<Text, 'name' | 'head'>) => boolean,
): Promise<readonly string[]> {
  for (const name of names) {
    const head = await headOf(join(root, name), encoding);
    if (head === undefined ? chatExportName.test(basename(name)) : hasForm({ name, head })) return names;
  }
  return [];
}

/** Undefined for a file that cannot be read. */
async function headOf(path: string, encoding: string | undefined): Promise<string | undefined> {
  const stream = createReadStream(path, { highWaterMark: 262_144 });
  const text = await openText(path, stream, encoding).catch(() => undefined);
  stream.destroy();
  return text?.head;
}

async function* readFile(path: string, shown: string, options: ChatFolderOptions): AsyncGenerator<Entry> {
  const stream = createReadStream(path, { highWaterMark: 262_144 });
  try {
    const isExport = chatExportName.test(basename(path));
    const text = await openText('the file', stream, options.encoding, () => isExport);
    const { size, mtime } = await stat(path);
    const given = { ...options, file: { path, modifiedMs: mtime.getTime() }, shown };
    if (isExport && !text.isRaw) await checkText('the file', createReadStream(path), options.encoding);
    if (isExport) yield* readChatExport(text, { ...given, marks: await options.marksOf(dirname(path)) });
    // A session may begin with more bookkeeping than the head holds.
    else if (extname(path) === '.jsonl' || isPlainTranscript(text.head)) yield* readTranscript(text, given);
    else yield otherFile(shown);
    options.onRead(size);
  } catch (error) {
    yield failure(shown, reasonOf(error));
  } finally {
    stream.destroy();
  }
}
