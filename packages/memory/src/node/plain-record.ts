import { memoryLimits, type Memory } from '../core/index.js';

/**
 * Decodes the msgpack array of the usual stored memory: one without metadata. A start reads each record, and
 * the general decoder takes twice as long. This only saves time: it returns undefined for anything else, also for
 * damaged bytes, and the general decoder decides.
 */
export function plainMemory(
  bytes: Buffer,
  from: number,
  version: number,
  { space, id }: Pick<Memory, 'space' | 'id'>,
): Memory | undefined {
  if (bytes[from] !== shortArray + 8 || bytes[from + 1] !== version) return undefined;
  if (bytes[bytes.length - 1] !== nil) return undefined;
  at = from + 2;
  const content = readText(bytes);
  const tagCount = (bytes[at++] ?? 0) - shortArray;
  if (content === undefined || tagCount < 0 || tagCount > 15) return undefined;
  const tags: string[] = [];
  while (tags.length < tagCount) {
    const tag = readText(bytes);
    if (tag === undefined) return undefined;
    tags.push(tag);
  }
  const confidence = readNumber(bytes);
  const whenMs = readNumber(bytes);
  const storedAtMs = readNumber(bytes);
  if (!Number.isFinite(confidence) || !isTime(whenMs) || !isTime(storedAtMs)) return undefined;
  if (bytes[at] === nil && at + 2 === bytes.length) return { id, space, content, tags, confidence, whenMs, storedAtMs };
  const embedding = readFloats(bytes);
  if (embedding === undefined || at + 1 !== bytes.length) return undefined;
  return { id, space, content, tags, confidence, whenMs, storedAtMs, embedding };
}

/** First bytes of msgpack values. The short ones have their length added. */
const shortArray = 0x90;
const shortText = 0xa0;
const nil = 0xc0;
const binary16 = 0xc5;
const float64 = 0xcb;
const text8 = 0xd9;
const text16 = 0xda;

/** The next byte to read. */
let at = 0;

function readText(bytes: Buffer): string | undefined {
  const kind = bytes[at++] ?? nil;
  let length = NaN;
  if (kind >= shortText && kind < nil) length = kind - shortText;
  else if (kind === text8) length = bytes[at++]!;
  else if (kind === text16) length = 256 * bytes[at++]! + bytes[at++]!;
  if (!(at + length <= bytes.length)) return undefined;
  const text = bytes.toString(undefined, at, (at += length));
  // Decoders differ in what they make of bytes that are not UTF-8.
  return text.includes('\ufffd') ? undefined : text;
}

/** Undefined for anything but 64 to 16 383 of them. */
function readFloats(bytes: Buffer): Float32Array | undefined {
  const length = bytes[at++] === binary16 ? 256 * bytes[at++]! + bytes[at++]! : NaN;
  if (!(length > 0 && length % 4 === 0 && at + length <= bytes.length)) return undefined;
  return new Float32Array(bytes.buffer.slice(bytes.byteOffset + at, bytes.byteOffset + (at += length)));
}

/** NaN for anything but a small integer or a float. */
function readNumber(bytes: Buffer): number {
  const kind = bytes[at++] ?? nil;
  if (kind < 0x80) return kind;
  return kind === float64 && at + 8 <= bytes.length ? bytes.readDoubleBE((at += 8) - 8) : NaN;
}

function isTime(ms: number): boolean {
  return Number.isInteger(ms) && Math.abs(ms) <= memoryLimits.timeMsMax;
}
