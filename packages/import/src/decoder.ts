/** Reads bytes as UTF-8, or as what a byte order mark or the user names. Nothing is guessed. */
import { isAscii } from 'node:buffer';
import { describeValue } from '@engram/kernel/internal/core';
import { UsageError } from '@engram/common/usage-error';
import { WrongEncoding } from './unreadable.js';

const byteOrderMarks = { 'utf-8': 'efbbbf', 'utf-16le': 'fffe', 'utf-16be': 'feff' };

/** Is no UTF-8. It ends a text that stops inside a character, as one does that is still being written. */
const cutCharacter = Buffer.of(0xff);

/** The standard name for a label of `TextDecoder`. @throws UsageError for an unknown one */
export function encodingOf(label: string): string {
  try {
    return new TextDecoder(label).encoding;
  } catch {
    throw new UsageError(
      `--encoding ${describeValue(label)} is not a known encoding`,
      'Name one such as windows-1252, windows-1250, windows-1251, utf-16le, macintosh, shift_jis, gbk or euc-kr.',
    );
  }
}

export function markedEncodingOf(head: Buffer): string | undefined {
  const start = head.toString('hex', 0, 3);
  return Object.entries(byteOrderMarks).find(([, mark]) => start.startsWith(mark))?.[0];
}

/** @throws WrongEncoding at the first line that the encoding cannot have */
export async function* toUtf8(name: string, source: AsyncIterable<Buffer>, encoding: string): AsyncGenerator<Buffer> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  const before = { lineFeeds: 0, returns: 0, isAscii: true };
  for await (const piece of source) {
    let text = '';
    let isBroken = false;
    try {
      // The error does not say where it is, so the decoder gets one line at a time.
      for (const line of linesOf(piece)) text += decoder.decode(line, { stream: true });
    } catch {
      isBroken = true;
    }
    const bytes = Buffer.from(text);
    before.lineFeeds += countOf(0x0a, bytes);
    before.returns += countOf(0x0d, bytes);
    before.isAscii &&= isAscii(bytes);
    if (isBroken) throw new WrongEncoding(name, encoding, 1 + (before.lineFeeds || before.returns), before.isAscii);
    yield bytes;
  }
  try {
    decoder.decode();
  } catch {
    yield cutCharacter;
  }
}

function* linesOf(piece: Buffer): Generator<Buffer> {
  const lineEnd = piece.includes(0x0a) ? 0x0a : 0x0d;
  for (let start = 0; start < piece.length;) {
    const end = piece.indexOf(lineEnd, start) + 1 || piece.length;
    yield piece.subarray(start, end);
    start = end;
  }
}

function countOf(byte: number, bytes: Buffer): number {
  let count = 0;
  for (let at = bytes.indexOf(byte); at !== -1; at = bytes.indexOf(byte, at + 1)) count += 1;
  return count;
}
