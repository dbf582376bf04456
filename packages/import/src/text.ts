/** Turns bytes into lines of text, whatever line endings they were saved with. */
import { isAscii, isUtf8 } from 'node:buffer';
import { splitLines } from '@engram/common/split-lines';
import { markedEncodingOf, toUtf8 } from './decoder.js';
import { refuseKnownBinary, refuseOtherBinary, Unreadable, WrongEncoding } from './unreadable.js';

/** JSON documents, tables and notes are read as a whole, up to this size. So is each line. */
export const documentBytesMax = 64 * 1_048_576;

/** The form is judged from this much. */
const headBytes = 262_144;

/** Such a start is no damage, and its refusal names the flag. */
const asciiInUtf16 = /^\0?(?:[\t-~]\0){8}/;

export interface TextLine {
  /** Counts from 1. */
  readonly number: number;
  /** Empty if there is a fault. */
  readonly text: string;
  readonly fault?: string;
  /** The text ends in this line, without a line end. Only `lines` tells. */
  readonly isOpen?: boolean;
}

/** Its content can be read once, by `lines`, `whole` or `bytes`. Each throws `WrongEncoding` at a line that cannot be decoded. */
export interface Text {
  readonly name: string;
  /** The start of the text, for judging its form. */
  readonly head: string;
  /** Streams the lines that are not blank. */
  lines(): AsyncIterable<TextLine>;
  /** Every line, blank ones too. @throws Unreadable above `documentBytesMax` */
  whole(): Promise<readonly TextLine[]>;
  /** Whether `bytes` gives the source as it is, which may be no UTF-8 in places. */
  readonly isRaw: boolean;
  /** Streams the text in UTF-8. */
  bytes(): AsyncIterable<Buffer>;
}

/**
 * @param named The standard name of the encoding. A byte order mark overrules it.
 * @param readsDamage Whether the reader of a text with this start checks its UTF-8 itself, and goes on behind damage.
 * @throws Unreadable for binary data, and if the start of the text cannot be decoded
 */
export async function openText(
  name: string,
  source: AsyncIterable<Buffer | string>,
  named = 'utf-8',
  readsDamage?: (start: Pick<Text, 'name' | 'head'>) => boolean,
): Promise<Text> {
  const raw = await peek(source);
  const encoding = markedEncodingOf(raw.head) ?? named;
  refuseKnownBinary(name, raw.head);
  const isRaw =
    encoding === 'utf-8' &&
    readsDamage?.({ name, head: headOf(raw.head) }) === true &&
    !asciiInUtf16.test(raw.head.toString('latin1', 0, 64));
  if (!isRaw && !encoding.startsWith('utf-16')) refuseOtherBinary(name, raw.head);
  const { head, all } = isRaw ? raw : await peek(toUtf8(name, raw.all, encoding));
  const bytes = !isRaw && head.includes(0x0d) && !head.subarray(0, -1).includes(0x0a) ? crAsLf(all) : all;
  return {
    name,
    head: headOf(head),
    isRaw,
    bytes: () => bytes,
    async *lines() {
      let hasEnded = false;
      async function* watched(): AsyncGenerator<Buffer> {
        yield* bytes;
        hasEnded = true;
      }
      for await (const line of splitLines(watched(), documentBytesMax)) {
        const read = { number: line.number, ...decode(line.bytes) };
        yield hasEnded ? { ...read, isOpen: true } : read;
      }
    },
    async whole() {
      const content = await readAll(name, bytes);
      const lines = content.toString('utf8').split(/\r{0,2}\n|\r/);
      if (!isUtf8(content)) throw new WrongEncoding(name, encoding, lines.length, isAscii(content.subarray(0, -1)));
      return lines.map((line, index) => ({ number: index + 1, text: withoutMark(line) }));
    },
  };
}

/** Reads a text to its end. One that is stored as it is read is checked first, so that a refusal leaves nothing of it. */
export async function checkText(name: string, source: AsyncIterable<Buffer>, named?: string): Promise<void> {
  const text = await openText(name, source, named);
  for await (const _piece of text.bytes());
}

function headOf(start: Buffer): string {
  return withoutMark(start.toString('utf8')).replace(/\r\n?/g, '\n');
}

async function peek(source: AsyncIterable<Buffer | string>): Promise<{ head: Buffer; all: AsyncIterable<Buffer> }> {
  const rest = source[Symbol.asyncIterator]();
  const asBytes = (piece: Buffer | string): Buffer => (typeof piece === 'string' ? Buffer.from(piece) : piece);
  const read: Buffer[] = [];
  for (let bytes = 0; bytes < headBytes; bytes += read.at(-1)!.length) {
    const next = await rest.next();
    if (next.done === true) break;
    read.push(asBytes(next.value));
  }
  const head = Buffer.concat(read);
  async function* all(): AsyncGenerator<Buffer> {
    try {
      yield head;
      for (let next = await rest.next(); next.done !== true; next = await rest.next()) yield asBytes(next.value);
    } finally {
      await rest.return?.();
    }
  }
  return { head, all: all() };
}

async function* crAsLf(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const piece of source) yield Buffer.from(piece.toString('latin1').replace(/\r\n?/g, '\n'), 'latin1');
}

async function readAll(name: string, source: AsyncIterable<Buffer>): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of source) {
    bytes += piece.length;
    if (bytes > documentBytesMax)
      throw new Unreadable(
        name,
        `is one document of more than ${documentBytesMax / 1_048_576} MiB`,
        "Split it, or write JSON Lines, which may have any size: jq -c '.[]' for an array, or jq -c '.NAME[]' for a list in an object",
      );
    pieces.push(piece);
  }
  return Buffer.concat(pieces);
}

function decode(part: Buffer | undefined): Omit<TextLine, 'number'> {
  if (part === undefined) return { text: '', fault: `is longer than ${documentBytesMax / 1_048_576} MiB` };
  return isUtf8(part) ? { text: withoutMark(part.toString('utf8')) } : { text: '', fault: 'ends inside a character' };
}

/** Files that were joined have a byte order mark on a later line. */
function withoutMark(line: string): string {
  return line.replace(/^\uFEFF/, '');
}
