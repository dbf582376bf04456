/** Opens a file, a folder or standard input, and picks its reader. */
import { createReadStream } from 'node:fs';
import { readdir, realpath, stat } from 'node:fs/promises';
import { basename, dirname, extname, resolve } from 'node:path';
import { marksOfPlace } from '@engram/agents/projects/place-marks';
import { digest } from '@engram/common/digest';
import type { Terminal } from '@engram/terminal';
import { UsageError } from '@engram/common/usage-error';
import { homeOf } from '@engram/terminal/home-paths';
import type { GivenLines, ImportForm, ReadOptions } from './options.js';
import { chatExportName, isChatExport } from './chat-export-form.js';
import { encodingOf } from './decoder.js';
import type { Entry } from './entries.js';
import { formOf, formOfRows, notesExtensions } from './form.js';
import { foldersOf, originOfFile, type NotesTree } from './notes-tree.js';
import { readJson } from './read-json.js';
import type { ChatFolderOptions } from './read-chat-folder.js';
import type { FolderOptions } from './read-folder.js';
import { checkText, openText } from './text.js';

export interface Input {
  readonly name: string;
  readonly form: ImportForm;
  /** Whether it is known to have nothing but white space. */
  readonly isBlank: boolean;
  /** See `originKeys.file`. */
  readonly file?: string | undefined;
  readonly entries: AsyncIterable<Entry> | Iterable<Entry>;
  /** The Markdown files. Their notes are not among the entries. */
  readonly trees: readonly NotesTree[];
  /** The exports of chats that lie among the notes. */
  readonly chats?: AsyncIterable<Entry>;
  readonly isDirectory: boolean;
  /** That of the file. Undefined for a directory, and for lines that are in no file. */
  readonly folder?: string | undefined;
  /** Undefined when it is not known. */
  readonly bytesTotal: number | undefined;
  bytesRead(): number;
}

/** @throws EngramError for input of which nothing can be read */
export async function openInput(
  cli: Terminal,
  file: string | GivenLines,
  {
    from: named,
    encoding: encodingLabel,
    textColumns,
    ignore = true,
    force = false,
    keepSecrets = false,
    sync = false,
  }: ReadOptions = {},
): Promise<Input> {
  if (textColumns !== undefined && named !== undefined && named !== 'csv' && named !== 'engram')
    throw new UsageError(
      `--text-columns is for tables and JSON, not for ${named}`,
      'Leave out --text-columns or --from.',
    );
  const textNames = textColumns?.split(',').map((name) => name.trim());
  const encoding = encodingLabel === undefined ? undefined : encodingOf(encodingLabel);
  const home = await realpath(homeOf(cli.env)).catch(() => homeOf(cli.env));
  const path = typeof file === 'string' && file !== '-' ? file : undefined;
  const found = path === undefined ? undefined : await stat(path);
  let bytesRead = 0;
  if (path !== undefined && found?.isDirectory()) {
    const onRead = (bytes: number): void => void (bytesRead += bytes);
    const options = {
      env: cli.env,
      home,
      encoding,
      honoursIgnore: ignore,
      mayBeEmpty: force,
      keepsSecrets: keepSecrets,
      onRead,
      marksOf: (folder: string) => marksOfPlace(cli, folder),
    };
    const opened = await openDirectory(path, textNames === undefined ? named : 'csv', sync, options);
    return {
      ...opened,
      name: path,
      isBlank: false,
      isDirectory: true,
      bytesTotal: undefined,
      bytesRead: () => bytesRead,
    };
  }
  async function* counted(): AsyncGenerator<Buffer | string> {
    const given = typeof file === 'object' ? file.lines : cli.stdin;
    const source: typeof cli.stdin = path === undefined ? given : createReadStream(path, { highWaterMark: 262_144 });
    for await (const piece of source) {
      bytesRead += piece.length;
      yield piece;
    }
  }
  const isNamedNotes = notesExtensions.includes(extname(path ?? '').toLowerCase());
  const mayBeChats = named === undefined ? textNames === undefined && !isNamedNotes : named === 'transcript';
  const text = await openText(path ?? 'the input', counted(), encoding, mayBeChats ? isChatExport : undefined);
  const form = named ?? (textNames === undefined ? formOf(text) : formOfRows(text));
  const folder = found?.isFile() ? dirname(resolve(path!)) : undefined;
  const bytesTotal = found?.isFile() ? found.size : undefined;
  const isBlank = text.head.trim() === '';
  const hash = found?.isFile() ? digest(await realpath(path!), 16) : undefined;
  const read = {
    name: text.name,
    form,
    isBlank,
    file: hash,
    folder,
    isDirectory: false,
    bytesTotal,
    bytesRead: () => bytesRead,
  };
  if (form === 'csv') return { ...read, trees: [], entries: (await import('./read-csv.js')).readCsv(text, textNames) };
  if (form === 'transcript') {
    const given = found?.isFile() && { file: { path: resolve(path!), modifiedMs: found.mtime.getTime() } };
    const options = { home, keepsSecrets: keepSecrets, ...given };
    if (isChatExport(text)) {
      if (found?.isFile() && !text.isRaw) await checkText(path!, createReadStream(path!), encoding);
      const { readChatExport } = await import('./read-chat-export.js');
      const marks = await marksOfPlace(cli, folder);
      return { ...read, trees: [], entries: readChatExport(text, { ...options, marks }) };
    }
    const { readTranscript } = await import('./read-transcript.js');
    return { ...read, trees: [], entries: readTranscript(text, options) };
  }
  if (form !== 'markdown') {
    if (found?.isFile()) await checkText(path!, createReadStream(path!), encoding);
    return { ...read, trees: [], entries: readJson(text, { form, isNamed: named !== undefined, textNames }) };
  }
  const { readMarkdown } = await import('./read-markdown.js');
  if (path === undefined || !found?.isFile()) return { ...read, trees: [], entries: readMarkdown(text, {}) };
  const origin = await originOfFile(path, home);
  const notes = readMarkdown(text, {
    source: origin.source,
    project: origin.project?.name,
    folders: foldersOf(origin, ''),
  });
  const { Checkout } = await import('./checkout.js');
  const checkout = origin.project && (await Checkout.open(origin.project.root, await realpath(dirname(path)), cli.env));
  const files = [{ name: '', path, read: () => notes }];
  return { ...read, trees: [{ ...origin, checkout, files, unread: [], leftOut: [] }], entries: [] };
}

/** A directory is read as notes, unless it has only chats. The Markdown files in an export of ChatGPT are uploads. A sync is only for notes. */
async function openDirectory(
  path: string,
  named: ImportForm | undefined,
  isSync: boolean,
  options: FolderOptions & ChatFolderOptions,
): Promise<Pick<Input, 'form' | 'entries' | 'trees' | 'chats'>> {
  const chats = async () => {
    const entries = await (await import('./read-chat-folder.js')).openChatFolder(path, options);
    return entries && ({ form: 'transcript', entries, trees: [] } as const);
  };
  if (named === 'transcript') {
    const opened = await chats();
    if (opened !== undefined) return opened;
    throw new UsageError(
      `${path} has no transcripts`,
      'Name a directory such as ~/.claude/projects, or an unpacked export of ChatGPT or Claude.',
    );
  }
  if (named !== undefined && named !== 'markdown')
    throw new UsageError(`${path} is a directory, not a file`, 'Only notes and transcripts are read from a directory.');
  const names = named === undefined && !isSync ? await readdir(path) : [];
  const isOfChatGpt = names.includes('chat.html') && names.some((name) => chatExportName.test(name));
  const ofChatGpt = isOfChatGpt ? await chats() : undefined;
  if (ofChatGpt !== undefined) return ofChatGpt;
  const { openFolder, NoNotes } = await import('./read-folder.js');
  try {
    const { entries, trees } = await openFolder(path, options);
    const notes = { form: 'markdown', entries, trees } as const;
    const hasExport = trees.some(({ leftOut }) => leftOut.some((name) => chatExportName.test(basename(name))));
    if (named !== undefined || isSync || !hasExport) return notes;
    const { openExportsAmong } = await import('./read-chat-folder.js');
    return { ...notes, ...(await openExportsAmong(path, notes, options)) };
  } catch (error) {
    const opened = named === undefined && error instanceof NoNotes ? await chats() : undefined;
    if (opened === undefined) throw error;
    return opened;
  }
}
