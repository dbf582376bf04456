import { failure, type Entry } from './entries.js';
import type { TextLine } from './text.js';

/** The failure of a line that cannot be read. */
export function* encodingEntries({ number, fault }: TextLine, prefix = ''): Generator<Entry> {
  if (fault !== undefined) yield failure(`${prefix}line ${number}`, fault);
}

/** Joins the lines of a table or of notes. A line with a fault becomes blank, and is reported. */
export function* joinLines(lines: readonly TextLine[], prefix = ''): Generator<Entry, string> {
  const texts: string[] = [];
  for (const line of lines) {
    // Editors of DOS end a file with Ctrl-Z.
    const text = line.number === lines.length ? line.text.replace(/\x1a$/, '') : line.text;
    const isBinary = text.includes('\0');
    yield* encodingEntries(
      isBinary ? { ...line, fault: 'has zero bytes, so it is damaged or needs --encoding utf-16le' } : line,
      prefix,
    );
    texts.push(isBinary ? '' : text);
  }
  return texts.join('\n');
}
