import { failure, remark, type Entry } from './entries.js';
import type { TextLine } from './text.js';

/** What has to be said about the encoding of a line. */
export function* encodingEntries({ number, fault, isWindows1252 }: TextLine, prefix = ''): Generator<Entry> {
  if (fault !== undefined) yield failure(`${prefix}line ${number}`, fault);
  if (isWindows1252) yield remark('text that is not UTF-8 was read as Windows-1252', `${prefix}line ${number}`);
}

/** Joins the lines of a table or of notes. A line with a fault becomes blank, and is reported. */
export function* joinLines(lines: readonly TextLine[], prefix = ''): Generator<Entry, string> {
  const texts: string[] = [];
  for (const line of lines) {
    // Editors of DOS end a file with Ctrl-Z.
    const text = line.number === lines.length ? line.text.replace(/\x1a$/, '') : line.text;
    const isBinary = text.includes('\0');
    yield* encodingEntries(
      isBinary ? { ...line, fault: 'has zero bytes, so it is damaged or in UTF-16' } : line,
      prefix,
    );
    texts.push(isBinary ? '' : text);
  }
  return texts.join('\n');
}
