/** Reads the conversations of an export one by one, from an array or from lines, and goes on behind damage. */
import { JSONParser, TokenType } from '@streamparser/json';
import { isObject, type Fields } from './entries.js';

/** The offsets count bytes, from 0. */
export interface Damage {
  readonly kind: 'damage';
  readonly cause: 'not-json' | 'too-long' | 'cut-off';
  readonly start: number;
  readonly end: number;
}

export type Found = { readonly kind: 'object'; readonly value: Fields } | Damage;

const levelsMax = 200;
const stringBufferSize = 8_192;
/** Far more than the punctuation between two objects. */
const gapCharactersMax = 256;
/** White space, a fence of Markdown, the byte order mark of a joined file, and the end of a file of DOS. */
const blank = /[ \t\r\n\x1a]+|```[a-z]*|\xef\xbb\xbf/g;
/** Only at the start of the text. */
const comment = /^(?:\xef\xbb\xbf)?\/\/[^\0\n]*\n/;

/** Every byte of the source is in an object, in damage, or punctuation. At most `bytesMax` are held. */
export async function* conversationsIn(source: AsyncIterable<Buffer>, bytesMax: number): AsyncGenerator<Found> {
  const bytes = new Bytes(source);
  let damage: Omit<Damage, 'kind' | 'end'> | undefined;
  /** It waits for what follows, because a brace too many ends an object early. */
  let last: { readonly value: Fields; readonly start: number } | undefined;
  let isInArray = false;
  try {
    for (;;) {
      const gapStart = bytes.offset;
      const { gap, isAtEnd } = await skipToObject(bytes);
      if (damage === undefined) {
        if (isPunctuation(gap, isInArray && !isAtEnd))
          isInArray = /\[,?$/.test(gap) || (isInArray && !gap.includes(']'));
        else damage = { cause: 'not-json', start: gapStart };
      }
      if (last !== undefined) {
        if (damage === undefined || isConversation(last.value)) yield { kind: 'object', value: last.value };
        else damage = { ...damage, start: last.start };
        last = undefined;
      }
      if (isAtEnd) break;
      const start = bytes.offset;
      const value = await parseObject(bytes, bytesMax);
      if (typeof value === 'string') damage ??= { cause: value, start };
      else if (damage === undefined) last = { value, start };
      else if (isConversation(value)) {
        yield {
          kind: 'damage',
          cause: damage.cause === 'too-long' ? 'too-long' : 'not-json',
          start: damage.start,
          end: start,
        };
        damage = undefined;
        last = { value, start };
      }
    }
    if (isInArray) damage ??= { cause: 'cut-off', start: bytes.offset };
    if (damage !== undefined) yield { kind: 'damage', ...damage, end: bytes.offset };
  } finally {
    await bytes.close();
  }
}

/** Beside damage, an object may also be a part of a conversation. */
function isConversation({ mapping, conversation_id: named, id, chat_messages: messages, uuid }: Fields): boolean {
  return isObject(mapping) ? (named ?? id) !== undefined : Array.isArray(messages) && uuid !== undefined;
}

function isPunctuation(gap: string, needsComma: boolean): boolean {
  return gap === '' ? !needsComma : /^[[\],]+$/.test(gap) && !/[[,],/.test(gap);
}

/** Returns the start of what it has skipped, without blanks. */
async function skipToObject(bytes: Bytes): Promise<{ gap: string; isAtEnd: boolean }> {
  let gap = '';
  for (let piece = await bytes.take(); piece !== undefined; piece = await bytes.take()) {
    const at = piece.indexOf('{');
    const skipped = piece.toString('latin1', 0, at === -1 ? undefined : at);
    const isAtStart = bytes.offset === piece.length;
    if (gap.length < gapCharactersMax) gap += (isAtStart ? skipped.replace(comment, '') : skipped).replace(blank, '');
    if (at === -1) continue;
    bytes.putBack([piece.subarray(at)]);
    return { gap, isAtEnd: false };
  }
  return { gap, isAtEnd: true };
}

/** A failure takes only the opening brace, because the parser may have run into the next conversation. */
async function parseObject(bytes: Bytes, bytesMax: number): Promise<Fields | Damage['cause']> {
  const parser = new ObjectParser();
  const start = bytes.offset;
  const held: Buffer[] = [];
  let cause: Damage['cause'] = 'cut-off';
  for (let piece = await bytes.take(); piece !== undefined; piece = await bytes.take()) {
    held.push(piece);
    parser.write(piece);
    const taken = bytes.offset - start;
    if (parser.object !== undefined && parser.length <= bytesMax) {
      bytes.putBack([piece.subarray(piece.length - (taken - parser.length))]);
      return parser.object;
    }
    if (!parser.hasFailed && taken <= bytesMax) continue;
    cause = parser.hasFailed ? 'not-json' : 'too-long';
    break;
  }
  bytes.putBack(held.with(0, held[0]!.subarray(1)));
  return cause;
}

/** Parses the object with which a text begins, and ignores what follows. It fails at a byte that is no UTF-8. */
class ObjectParser {
  object: Fields | undefined;
  /** That of the complete object, in bytes. */
  length = 0;
  hasFailed = false;
  readonly #parser = new JSONParser({ paths: ['$'], stringBufferSize });

  constructor() {
    let levels = 0;
    this.#parser.onToken = ({ token, offset }) => {
      if (token === TokenType.LEFT_BRACE || token === TokenType.LEFT_BRACKET) levels += 1;
      else if (token === TokenType.RIGHT_BRACE || token === TokenType.RIGHT_BRACKET) levels -= 1;
      if (levels > levelsMax) throw new RangeError('the object is nested too deeply');
      this.length = offset + 1;
    };
    this.#parser.onValue = ({ value }) => void (this.object = value as Fields);
  }

  write(piece: Buffer): void {
    try {
      this.#parser.write(piece);
    } catch {
      this.hasFailed = this.object === undefined;
    }
  }
}

class Bytes {
  /** That of the next byte. */
  offset = 0;
  readonly #source: AsyncIterator<Buffer>;
  /** The next one is last. */
  readonly #returned: Buffer[] = [];

  constructor(source: AsyncIterable<Buffer>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  async take(): Promise<Buffer | undefined> {
    const piece = this.#returned.pop() ?? ((await this.#source.next()).value as Buffer | undefined);
    this.offset += piece?.length ?? 0;
    return piece;
  }

  putBack(pieces: readonly Buffer[]): void {
    for (const piece of pieces.toReversed()) {
      this.#returned.push(piece);
      this.offset -= piece.length;
    }
  }

  async close(): Promise<void> {
    await this.#source.return?.();
  }
}
