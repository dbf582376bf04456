/** Turns bytes into lines of text, whatever encoding and line endings they were saved with. */
import { isAscii, isUtf8 } from 'node:buffer';
import { StringDecoder } from 'node:string_decoder';
import { splitLines } from '@engram/common/split-lines';
import { encodingAdvice, fromWindows1252, looksWestern, toUtf8 } from './encodings.js';
import { refuseKnownBinary, refuseOtherBinary, UnknownEncoding, Unreadable } from './unreadable.js';

/** JSON documents, tables and notes are read as a whole, up to this size. So is each line. */
export const documentBytesMax = 64 * 1_048_576;

/** The encoding and the form are judged from this much. */
const headBytes = 262_144;

export interface TextLine {
  /** Counts from 1. */
  readonly number: number;
  /** Empty if there is a fault. */
  readonly text: string;
  readonly fault?: string;
  readonly isWindows1252?: boolean;
  /** The text ends in this line, without a line end. Only `lines` tells. */
  readonly isOpen?: boolean;
}

/** Its content can be read once, by `lines`, `whole` or `bytes`. */
export interface Text {
  readonly name: string;
  /** The start of the text, for judging its form. */
  readonly head: string;
  /** Streams the lines that are not blank. */
  lines(): AsyncIterable<TextLine>;
  /** Every line, blank ones too. @throws Unreadable above `documentBytesMax` */
  whole(): Promise<readonly TextLine[]>;
  /** Streams the text in an encoding that has ASCII as it is. */
  bytes(): AsyncIterable<Buffer>;
  /** @param part Of `bytes`. Undefined if it is too long. */
  decode(part: Buffer | undefined): Omit<TextLine, 'number'>;
}

/**
 * @param named The standard name of the encoding. Text that is evidently Unicode is read as that, because a folder may have both.
 * @throws Unreadable for binary data, and for text in an encoding that cannot be identified
 */
export async function openText(name: string, source: AsyncIterable<Buffer | string>, named?: string): Promise<Text> {
  let { head, all } = await peek(source);
  refuseKnownBinary(name, head);
  const order = utf16OrderOf(head) ?? (named === 'utf-16le' ? 'le' : named === 'utf-16be' ? 'be' : undefined);
  const isConverted = order === undefined && named !== undefined && named !== 'utf-8' && !isEvidentlyUtf8(head);
  if (order !== undefined) ({ head, all } = await peek(fromUtf16(all, order)));
  else if (isConverted) ({ head, all } = await peek(toUtf8(all, named)));
  refuseOtherBinary(name, head);
  const headLines = linesOf(head);
  const isUnicode = order !== undefined || named !== undefined || headLines.some(isBeyondAscii);
  const encoding = isConverted ? named : isUnicode ? 'utf-8' : undefined;
  const foreign = isUnicode ? [] : headLines.filter((line) => !isUtf8(line));
  const notWestern = foreign.filter((line) => !looksWestern(fromWindows1252(line)));
  // Many lines of other Latin encodings look Western, so a few that do not decide for all.
  const mayGuess = 10 * notWestern.length <= foreign.length;
  if (!mayGuess && foreign.length > 1) throw new UnknownEncoding(name, headLines.indexOf(notWestern[0]!) + 1);
  const bytes = head.includes(0x0d) && !head.subarray(0, -1).includes(0x0a) ? crAsLf(all) : all;
  const lineOf = (number: number, line: Buffer | undefined): TextLine => ({
    number,
    ...decode(line, encoding, mayGuess),
  });
  return {
    name,
    head: head
      .toString('utf8')
      .replace(/^\uFEFF/, '')
      .replace(/\r\n?/g, '\n'),
    bytes: () => bytes,
    decode: (part) => decode(part, encoding, mayGuess),
    async *lines() {
      let hasEnded = false;
      async function* watched(): AsyncGenerator<Buffer> {
        yield* bytes;
        hasEnded = true;
      }
      for await (const line of splitLines(watched(), documentBytesMax)) {
        const read = lineOf(line.number, line.bytes);
        yield hasEnded ? { ...read, isOpen: true } : read;
      }
    },
    async whole() {
      const content = (await readAll(name, bytes)).toString('latin1');
      return content
        .split(/\r{0,2}\n|\r/)
        .map((line, index) =>
          /[\x80-\xff\0]/.test(line)
            ? lineOf(index + 1, Buffer.from(line, 'latin1'))
            : { number: index + 1, text: line },
        );
    },
  };
}

function linesOf(head: Buffer): readonly Buffer[] {
  return head
    .toString('latin1')
    .split(/\r{0,2}\n|\r/)
    .map((line) => Buffer.from(line, 'latin1'));
}

function isBeyondAscii(line: Buffer): boolean {
  return !isAscii(line) && isUtf8(line);
}

/** A short line of another encoding can be valid UTF-8 by chance. Most of its lines cannot. */
function isEvidentlyUtf8(head: Buffer): boolean {
  const lines = linesOf(head).filter((line) => !isAscii(line));
  return 2 * lines.filter(isBeyondAscii).length > lines.length;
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

/** Without a byte order mark, ASCII characters give UTF-16 away: their zero bytes are all on one side, from the first line on. */
function utf16OrderOf(head: Buffer): 'le' | 'be' | undefined {
  if (head[0] === 0xff && head[1] === 0xfe) return 'le';
  if (head[0] === 0xfe && head[1] === 0xff) return 'be';
  const lineEnd = head.indexOf(0x0a);
  if (lineEnd !== -1 && !head.subarray(0, lineEnd + 2).includes(0)) return undefined;
  const start = head.subarray(0, 4_096);
  const zeros = (side: number): number => start.filter((byte, at) => byte === 0 && at % 2 === side).length;
  const [even, odd] = [zeros(0), zeros(1)];
  if (Math.max(even, odd) < Math.max(3, start.length / 100)) return undefined;
  return odd > 4 * even ? 'le' : even > 4 * odd ? 'be' : undefined;
}

/** A broken character becomes a byte that is not UTF-8, so that its line fails. */
async function* fromUtf16(source: AsyncIterable<Buffer>, order: 'le' | 'be'): AsyncGenerator<Buffer> {
  const decoder = new StringDecoder('utf16le');
  const broken = Buffer.of(0xff);
  const encode = (text: string): Buffer =>
    Buffer.concat(text.split(/\p{Surrogate}/u).flatMap((part, at) => [...(at > 0 ? [broken] : []), Buffer.from(part)]));
  let odd = Buffer.alloc(0);
  for await (const piece of source) {
    const bytes = Buffer.concat([odd, piece]);
    const units = bytes.subarray(0, bytes.length - (bytes.length % 2));
    odd = bytes.subarray(units.length);
    yield encode(decoder.write(order === 'be' ? units.swap16() : units));
  }
  yield encode(decoder.end());
  if (odd.length > 0 && odd[0] !== 0x0a) yield broken;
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

/** @param encoding Undefined if it is neither named nor shown by the start of the text. */
function decode(line: Buffer | undefined, encoding: string | undefined, mayGuess: boolean): Omit<TextLine, 'number'> {
  if (line === undefined) return { text: '', fault: `is longer than ${documentBytesMax / 1_048_576} MiB` };
  // Files that were joined have a byte order mark on a later line.
  if (isUtf8(line)) return { text: line.toString('utf8').replace(/^\uFEFF/, '') };
  if (encoding !== undefined) return { text: '', fault: `is not ${encoding.toUpperCase()}` };
  const text = fromWindows1252(line);
  if (mayGuess && looksWestern(text)) return { text, isWindows1252: true };
  return { text: '', fault: `is not UTF-8; ${encodingAdvice}` };
}
