/** Opens a file, a folder or standard input, and picks its reader. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import type { Cli } from '../cli.js';
import { UsageError } from '../failures.js';
import { homeOf } from '../home-paths.js';
import type { GivenLines, ImportForm } from '../import.js';
import { encodingOf } from './encodings.js';
import type { Entry } from './entries.js';
import { formOf } from './form.js';
import { originOf } from './notes-origin.js';
import { readJson } from './read-json.js';
import { openText } from './text.js';

export interface Input {
  readonly form: ImportForm;
  readonly entries: AsyncIterable<Entry>;
  /** Undefined when it is not known. */
  readonly bytesTotal: number | undefined;
  bytesRead(): number;
}

/** @throws EngramError for input of which nothing can be read */
export async function openInput(
  cli: Cli,
  file: string | GivenLines,
  named: ImportForm | undefined,
  encodingLabel?: string,
): Promise<Input> {
  const encoding = encodingLabel === undefined ? undefined : encodingOf(encodingLabel);
  const home = homeOf(cli.env);
  const path = typeof file === 'string' && file !== '-' ? file : undefined;
  const found = path === undefined ? undefined : await stat(path);
  let bytesRead = 0;
  if (path !== undefined && found?.isDirectory()) {
    if (named !== undefined && named !== 'markdown')
      throw new UsageError(`${path} is a directory, not a file`, 'Only Markdown notes are read from a directory.');
    const { openFolder } = await import('./read-folder.js');
    const entries = await openFolder(path, { home, encoding, onRead: (bytes) => (bytesRead += bytes) });
    return { form: 'markdown', entries, bytesTotal: undefined, bytesRead: () => bytesRead };
  }
  async function* counted(): AsyncGenerator<Buffer | string> {
    const given = typeof file === 'object' ? file.lines : cli.stdin;
    const source: typeof cli.stdin = path === undefined ? given : createReadStream(path, { highWaterMark: 262_144 });
    for await (const piece of source) {
      bytesRead += piece.length;
      yield piece;
    }
  }
  const text = await openText(path ?? 'the input', counted(), encoding);
  const form = named ?? formOf(text);
  async function* entries(): AsyncGenerator<Entry> {
    if (form === 'csv') yield* (await import('./read-csv.js')).readCsv(text);
    else if (form !== 'markdown') yield* readJson(text, { form, isNamed: named !== undefined });
    else {
      const origin = found?.isFile() ? await originOf(path!, home) : {};
      yield* (await import('./read-markdown.js')).readMarkdown(text, origin);
    }
  }
  return { form, entries: entries(), bytesTotal: found?.isFile() ? found.size : undefined, bytesRead: () => bytesRead };
}
