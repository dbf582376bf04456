import type { MemoryId, SpaceId } from '@engram/kernel';
import { isMemoryId, isSpaceId } from '@engram/kernel/internal/core';
import { memoryLimits, type Memory } from '../../core/memory.js';
import { metadataKeys } from '../../core/reserved-names.js';
import type { IdempotencyMark, StoreOperation } from './operation.js';

/**
 * Decodes the msgpack array of the usual stored memory. A start reads each record, and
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
  at = from + 2;
  const memory = readMemory(bytes, space, id);
  return at === bytes.length ? memory : undefined;
}

/** The same for the usual logged operation, which each follower decodes: a store in format 1. */
export function plainLoggedStore(bytes: Buffer): StoreOperation | undefined {
  if (!isLoggedStore(bytes)) return undefined;
  at = 3;
  const space = readSpace(bytes);
  const id = readText(bytes);
  const memory = space !== undefined && isMemoryId(id) ? readMemory(bytes, space, id) : undefined;
  if (memory === undefined) return undefined;
  if (bytes[at] === nil) return at + 1 === bytes.length ? { kind: 'store', memory } : undefined;
  const idempotency = readMark(bytes);
  return idempotency && at === bytes.length ? { kind: 'store', memory, idempotency } : undefined;
}

/**
 * Only the embedding of such a memory, which the next call overwrites. The rest of the record is skipped unchecked, so the
 * caller must be able to tell a wrong vector.
 */
export function plainEmbedding(bytes: Buffer, from: number): Float32Array | undefined {
  at = from + 2;
  skipText(bytes);
  const tagCount = (bytes[at++] ?? 0) - shortArray;
  if (tagCount < 0 || tagCount > 15) return undefined;
  for (let index = 0; index < tagCount; index++) skipText(bytes);
  const areNumbers = !Number.isNaN(readNumber(bytes) + readNumber(bytes) + readNumber(bytes));
  const length = areNumbers ? lengthOfFloats(bytes) : 0;
  if (length === 0) return undefined;
  if (lastEmbedding.byteLength !== length) lastEmbedding = new Float32Array(length / 4);
  bytes.copy(new Uint8Array(lastEmbedding.buffer), 0, at, at + length);
  return lastEmbedding;
}

let lastEmbedding = new Float32Array(0);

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
  const embedding = skipsNil(bytes) ? null : readFloats(bytes);
  const metadata = skipsNil(bytes) ? null : readMetadata(bytes);
  if (embedding === undefined || metadata === undefined) return undefined;
  const memory: Writable<Memory> = { id, space, content, tags, confidence, whenMs, storedAtMs };
  if (embedding !== null) memory.embedding = embedding;
  if (metadata !== null) memory.metadata = metadata;
  return memory;
}

type Writable<Fields> = { -readonly [Field in keyof Fields]: Fields[Field] };

/** The metadata of most puts. `JSON.parse` would enter each short key in V8's table of strings. */
const onlyKey = new RegExp(String.raw`^\{"${RegExp.escape(metadataKeys.key)}":"([^"\\\p{Cc}]*)"\}$`, 'u');

function readMetadata(bytes: Buffer): Memory['metadata'] {
  const json = readText(bytes);
  if (json?.[0] !== '{') return undefined;
  const key = onlyKey.exec(json)?.[1];
  if (key !== undefined) return { [metadataKeys.key]: key };
  try {
    return JSON.parse(json) as Memory['metadata'];
  } catch {
    return undefined;
  }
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

function skipsNil(bytes: Buffer): boolean {
  if (bytes[at] !== nil) return false;
  at++;
  return true;
}

/** Moves to the first byte of a text. NaN for anything else. */
function lengthOfText(bytes: Buffer): number {
  const kind = bytes[at++] ?? nil;
  if (kind >= shortText && kind < nil) return kind - shortText;
  if (kind === text8) return bytes[at++]!;
  return kind === text16 ? 256 * bytes[at++]! + bytes[at++]! : NaN;
}

/** Moves to the end of the bytes if no text comes next. */
function skipText(bytes: Buffer): void {
  const length = lengthOfText(bytes);
  at = length >= 0 ? at + length : bytes.length;
}

function readText(bytes: Buffer): string | undefined {
  const length = lengthOfText(bytes);
  if (!(at + length <= bytes.length)) return undefined;
  const text = bytes.toString(undefined, at, (at += length));
  // Decoders differ in what they make of bytes that are not UTF-8.
  return text.includes('\ufffd') ? undefined : text;
}

/** Moves to the first float, and returns the bytes of all. 0 for anything but 64 to 16 383 of them. */
function lengthOfFloats(bytes: Buffer): number {
  const length = bytes[at++] === binary16 ? 256 * bytes[at++]! + bytes[at++]! : NaN;
  return length % 4 === 0 && at + length <= bytes.length ? length : 0;
}

function readFloats(bytes: Buffer): Float32Array | undefined {
  const length = lengthOfFloats(bytes);
  if (length === 0) return undefined;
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
