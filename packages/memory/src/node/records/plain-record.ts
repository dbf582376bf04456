import { isMemoryId, isSpaceId, type MemoryId, type SpaceId } from '@engram/kernel';
import { memoryLimits, type Memory } from '../../core/index.js';
import type { IdempotencyMark, StoreOperation } from './operation.js';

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
  if (bytes[from] !== shortArray + 8 || bytes[from + 1] !== version || bytes[bytes.length - 1] !== nil)
    return undefined;
  at = from + 2;
  const memory = readMemory(bytes, space, id);
  return at === bytes.length ? memory : undefined;
}

/** The same for the usual logged operation, which each follower decodes: a store in format 1. */
export function plainLoggedStore(bytes: Buffer): StoreOperation | undefined {
  const isKeyed = bytes[bytes.length - 1] !== nil || bytes[bytes.length - 2] !== nil;
  if (!isLoggedStore(bytes) || (isKeyed && bytes[bytes.length - 9] !== float64)) return undefined;
  at = 3;
  const space = readSpace(bytes);
  const id = readText(bytes);
  const memory = space !== undefined && isMemoryId(id) ? readMemory(bytes, space, id) : undefined;
  if (memory === undefined) return undefined;
  if (bytes[at] === nil) return at + 1 === bytes.length ? { kind: 'store', memory } : undefined;
  const idempotency = readMark(bytes);
  return idempotency && at === bytes.length ? { kind: 'store', memory, idempotency } : undefined;
}

function readMark(bytes: Buffer): IdempotencyMark | undefined {
  if (bytes[at++] !== shortArray + 3) return undefined;
  const key = readText(bytes);
  const fingerprint = key === undefined ? undefined : readText(bytes);
  const expiresAtMs = readNumber(bytes);
  return fingerprint !== undefined && isTime(expiresAtMs) ? { key: key!, fingerprint, expiresAtMs } : undefined;
}

/**
 * The encoded fields of the memory within the valid bytes of a logged store. Undefined for one with a generation or an
 * unusual idempotency mark.
 */
export function loggedFields({ idempotency }: StoreOperation, bytes: Uint8Array): Uint8Array | undefined {
  if (!isLoggedStore(bytes)) return undefined;
  const from = afterName(bytes, afterName(bytes, 3));
  const to = idempotency === undefined ? bytes.length - 1 : beforeMark(bytes, idempotency);
  return to > from ? new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from) : undefined;
}

/** Where the mark at the end begins. NaN unless its texts have up to 255 bytes, and its time is a float. */
function beforeMark(bytes: Uint8Array, { key, fingerprint, expiresAtMs }: IdempotencyMark): number {
  if (expiresAtMs < 2 ** 32 || bytes[bytes.length - 9] !== float64) return NaN;
  return beforeName(bytes, beforeName(bytes, bytes.length - 9, fingerprint), key) - 1;
}

function beforeName(bytes: Uint8Array, end: number, name: string): number {
  const length = Buffer.byteLength(name);
  const from = end - length - (shortText + length < nil ? 1 : 2);
  return length < 256 && afterName(bytes, from) === end ? from : NaN;
}

const isLoggedStore = (bytes: Uint8Array): boolean => bytes[0] === shortArray + 12 && bytes[1] === 1 && bytes[2] === 0;

/** Where a text of up to 255 bytes ends. NaN for anything else. */
function afterName(bytes: Uint8Array, from: number): number {
  const kind = bytes[from] ?? nil;
  if (kind === text8) return from + 2 + bytes[from + 1]!;
  return kind >= shortText && kind < nil ? from + 1 + kind - shortText : NaN;
}

function readMemory(bytes: Buffer, space: SpaceId, id: MemoryId): Memory | undefined {
  const content = readText(bytes);
  const tagCount = (bytes[at++] ?? 0) - shortArray;
  if (content === undefined || tagCount < 0 || tagCount > 15) return undefined;
  const tags = new Array<string>(tagCount);
  for (let index = 0; index < tagCount; index++) {
    const tag = readText(bytes);
    if (tag === undefined) return undefined;
    tags[index] = tag;
  }
  const confidence = readNumber(bytes);
  const whenMs = readNumber(bytes);
  const storedAtMs = readNumber(bytes);
  if (!Number.isFinite(confidence) || !isTime(whenMs) || !isTime(storedAtMs)) return undefined;
  if (bytes[at] === nil && bytes[at + 1] === nil) {
    at += 2;
    return { id, space, content, tags, confidence, whenMs, storedAtMs };
  }
  const embedding = readFloats(bytes);
  if (embedding === undefined || bytes[at++] !== nil) return undefined;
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

/** Entries come in runs of one space. They share its name, which is then checked and hashed once. */
let lastSpace: SpaceId | undefined;

function readSpace(bytes: Buffer): SpaceId | undefined {
  if (lastSpace !== undefined && skips(bytes, lastSpace)) return lastSpace;
  const space = readText(bytes);
  return (lastSpace = isSpaceId(space) ? space : undefined);
}

/** Moves past a short ASCII text, if that comes next. */
function skips(bytes: Buffer, text: string): boolean {
  if (shortText + text.length >= nil || bytes[at] !== shortText + text.length) return false;
  for (let index = 0; index < text.length; index++) if (bytes[at + 1 + index] !== text.charCodeAt(index)) return false;
  at += 1 + text.length;
  return true;
}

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
