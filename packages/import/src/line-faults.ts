import { failure, remark, type Entry } from './entries.js';
import type { TextLine } from './text.js';

/** What has to be said about the encoding of a line. */
export function encodingEntries(line: TextLine, prefix = ''): Generator<Entry> {
  return encodingEntriesAt(`${prefix}line ${line.number}`, line);
}

export function* encodingEntriesAt(
  place: string,
  { text, fault, isWindows1252 }: Omit<TextLine, 'number'>,
): Generator<Entry> {
  if (fault !== undefined) yield failure(place, fault);
  if (isWindows1252) {
    const word = /\p{L}{0,20}[^\0-\x7f]\p{L}{0,20}/u.exec(text)?.[0];
    yield remark(
      'text that is not UTF-8 was read as Windows-1252; if this word is wrong, name the encoding with --encoding',
      `${place}: "${word}"`,
    );
  }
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
