/** The transcripts in a folder and its subfolders. */
import { createReadStream } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { extname, join, resolve } from 'node:path';
import { UsageError } from '../output/failures.js';
import { isPlainTranscript, isTranscript } from './chat-events.js';
import { failure, remark, type Entry } from './entries.js';
import { readTranscript, type TranscriptOptions } from './read-transcript.js';
import { openText } from './text.js';
import { reasonOf } from './unreadable.js';

const namesMax = 200_000;
/** The clients keep the work of subagents and long outputs beside a session. */
const skipped = new Set(['subagents', 'tool-results', 'node_modules', '.git']);

export interface ChatFolderOptions extends Pick<TranscriptOptions, 'home' | 'keepsSecrets'> {
  readonly encoding: string | undefined;
  readonly onRead: (bytes: number) => void;
}

/** Undefined if there is no transcript. */
export async function openChatFolder(
  given: string,
  options: ChatFolderOptions,
): Promise<AsyncIterable<Entry> | undefined> {
  const root = resolve(given);
  const [folders, names, entries]: [string[], string[], Entry[]] = [[''], [], []];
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
    }
  }
  async function* all(): AsyncGenerator<Entry> {
    yield* entries;
    for (const name of names) yield* readFile(join(root, name), name, options);
  }
  for (const name of names) if (await hasTranscript(join(root, name))) return all();
  return undefined;
}

async function hasTranscript(path: string): Promise<boolean> {
  const stream = createReadStream(path, { highWaterMark: 262_144 });
  const text = await openText(path, stream).catch(() => undefined);
  stream.destroy();
  return text !== undefined && isTranscript(text.head);
}

async function* readFile(path: string, shown: string, options: ChatFolderOptions): AsyncGenerator<Entry> {
  const stream = createReadStream(path, { highWaterMark: 262_144 });
  try {
    const text = await openText('the file', stream, options.encoding);
    const { size, mtime } = await stat(path);
    // A session may begin with more bookkeeping than the head holds.
    if (extname(path) === '.jsonl' || isPlainTranscript(text.head))
      yield* readTranscript(text, { ...options, file: { path, modifiedMs: mtime.getTime() }, shown });
    else yield remark('a file that is no transcript was left out', shown);
    options.onRead(size);
  } catch (error) {
    yield failure(shown, reasonOf(error));
  } finally {
    stream.destroy();
  }
}
