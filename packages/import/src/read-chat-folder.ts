/** The transcripts and exports of chats in a folder and its subfolders. */
import { createReadStream } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, extname, join, resolve } from 'node:path';
import { UsageError } from '@engram/common/usage-error';
import { isPlainTranscript, isTranscript } from './chat-events.js';
import { chatExportName, isChatExport } from './chat-export-form.js';
import { failure, remark, type Entry } from './entries.js';
import type { TranscriptOptions } from './exchange-parts.js';
import { readChatExport } from './read-chat-export.js';
import { readTranscript } from './read-transcript.js';
import { openText } from './text.js';
import { reasonOf } from './unreadable.js';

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
    }
  }
  const chosen = [...(await allIfAny(root, names, isTranscript)), ...(await allIfAny(root, exports, isChatExport))];
  async function* all(): AsyncGenerator<Entry> {
    yield* entries;
    for (const name of chosen) yield* readFile(join(root, name), name, options);
  }
  return chosen.length === 0 ? undefined : all();
}

/** All files if one has the form, so that a damaged one is reported. */
async function allIfAny(
  root: string,
  names: readonly string[],
  hasForm: (head: string) => boolean,
): Promise<readonly string[]> {
  for (const name of names) if (hasForm(await headOf(join(root, name)))) return names;
  return [];
}

/** Empty for a file that cannot be read. */
async function headOf(path: string): Promise<string> {
  const stream = createReadStream(path, { highWaterMark: 262_144 });
  const text = await openText(path, stream).catch(() => undefined);
  stream.destroy();
  return text?.head ?? '';
}

async function* readFile(path: string, shown: string, options: ChatFolderOptions): AsyncGenerator<Entry> {
  const stream = createReadStream(path, { highWaterMark: 262_144 });
  try {
    const text = await openText('the file', stream, options.encoding);
    const { size, mtime } = await stat(path);
    const given = { ...options, file: { path, modifiedMs: mtime.getTime() }, shown };
    if (chatExportName.test(basename(path)))
      yield* readChatExport(text, { ...given, marks: await options.marksOf(dirname(path)) });
    // A session may begin with more bookkeeping than the head holds.
    else if (extname(path) === '.jsonl' || isPlainTranscript(text.head)) yield* readTranscript(text, given);
    else yield remark('a file that is no transcript was left out', shown);
    options.onRead(size);
  } catch (error) {
    yield failure(shown, reasonOf(error));
  } finally {
    stream.destroy();
  }
}
