/** Messages as lines of JSON. Like Socket.IO's own parser, this honours `toJSON`, leaves out functions, and keeps binary data. */
import { types } from 'node:util';

export const newline = 0x0a;
/** Begins a text that stands for bytes (`b`), or for a text that begins with the mark itself (`t`). */
const mark = '\0';
const headBytesMax = 1_024;
/** The usual head, which every process reads for every message. */
const headOfOneRoom = /^{"message":{"namespace":"([ !#-[\]-~]*)","target":{"rooms":\["([ !#-[\]-~]*)"]/;
const messageStart = '{"message":';
const seqAtEnd = /"seq":{"n":(\d+)}(?:,"id":\d+)?}$/;
const tailBytes = 64;
const scratchBytes = 192 * 1024;
/** Copying the bytes of a text is faster than counting them first. */
let scratch: Buffer | undefined;

class Binary {
  readonly text: string;

  constructor(data: ArrayBufferView | ArrayBufferLike) {
    const bytes = ArrayBuffer.isView(data)
      ? Buffer.from(data.buffer, data.byteOffset, data.byteLength)
      : Buffer.from(data);
    this.text = `${mark}b${bytes.toString('base64')}`;
  }
}

/** @throws TypeError for what JSON cannot hold, such as a cycle */
export function encodeLine(message: object): Buffer {
  const text = isPlain(message, 0) ? JSON.stringify(message) : JSON.stringify(message, replace);
  if (3 * text.length >= scratchBytes) return Buffer.from(`${text}\n`);
  const length = (scratch ??= Buffer.allocUnsafeSlow(scratchBytes)).write(text);
  scratch[length] = newline;
  return Buffer.from(scratch.subarray(0, length + 1));
}

/** The number is in an object, so that a line without an id ends with the two braces by which `decodeHead` knows it. */
export const encodeMessage = (message: unknown, seq: number, id?: number): Buffer =>
  encodeLine({ message, seq: { n: seq }, id });

export const isMessage = (line: Buffer): boolean => line.toString('latin1', 0, messageStart.length) === messageStart;

/** The number of a message among those of its process. Release 0.9.0 sends none. */
export function seqOf(line: Buffer): number | undefined {
  const found = seqAtEnd.exec(line.toString('latin1', Math.max(0, line.length - tailBytes)));
  return found ? Number(found[1]) : undefined;
}

export const decodeLine = (line: Buffer): unknown => decodeText(line.toString());

function decodeText(text: string): unknown {
  return text.includes('\\u0000') ? JSON.parse(text, revive) : JSON.parse(text);
}

/** The namespace and the rooms of a message that needs no reply. Undefined if it must be decoded whole. */
export function decodeHead(line: Buffer): unknown {
  // A question ends with its id, and not with two braces.
  if (line[line.length - 2] !== line[line.length - 1]) return undefined;
  const usual = headOfOneRoom.exec(line.toString('latin1', 0, 160));
  if (usual) return { namespace: usual[1], target: { rooms: [usual[2]] } };
  const start = line.toString('utf8', 0, headBytesMax);
  // Inside a text, the quotes would be escaped.
  const end = start.startsWith('{"message":{"namespace":') ? start.indexOf('}},"kind":') : -1;
  return end < 0 ? undefined : decodeText(`${start.slice(messageStart.length, end)}}}}`);
}

/** Whether `replace` would change nothing. JSON is several times as fast without it. The bound on depth ends a cycle. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value === 'string') return value[0] !== mark;
  if (typeof value !== 'object' || value === null) return typeof value !== 'function' && typeof value !== 'bigint';
  if (depth > 16 || 'toJSON' in value) return false;
  if (Array.isArray(value)) return value.every((each) => isPlain(each, depth + 1));
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const key in value) if (!isPlain(value[key as keyof object], depth + 1)) return false;
  return true;
}

const isBinary = (value: unknown): value is ArrayBufferView | ArrayBufferLike =>
  typeof value === 'object' && (ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value));

const wrap = (value: unknown): unknown => (isBinary(value) ? new Binary(value) : value);

function replace(_key: string, value: unknown): unknown {
  if (typeof value === 'string') return value.startsWith(mark) ? `${mark}t${value}` : value;
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Binary) return value.text;
  if (isBinary(value)) return new Binary(value).text;
  // Buffers are replaced from their parent, before their `toJSON` makes a number of each byte.
  if (Array.isArray(value)) return value.some(isBinary) ? value.map(wrap) : value;
  if (!Object.values(value).some(isBinary)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, wrap(each)]));
}

function revive(_key: string, value: unknown): unknown {
  if (typeof value !== 'string' || !value.startsWith(mark)) return value;
  return value[1] === 'b' ? Buffer.from(value.slice(2), 'base64') : value.slice(2);
}
