import { isAscii, isUtf8, transcode } from 'node:buffer';
import { EngramError } from '@engram/kernel';
import { describeValue } from '@engram/kernel/internal/core';
import { LongWork } from '@engram/kernel/internal/node';
import { quoteRoundedIntegers, refuseRoundedIntegers } from '@engram/common/exact-json';
import { JsonScan, jsonLevelsMax } from './json-scan.js';

/** The byte order mark. RFC 8259 allows a parser to ignore it, and Windows tools often write it. */
const BOM = [0xef, 0xbb, 0xbf];

/** What happens to an integer that a number would round. */
export type LargeIntegers = 'refused' | 'as-strings';

/** How many bytes are scanned before other work may run. */
export const scanBytes = 65_536;

/**
 * Parses the body of a request, or a part of it that contains one memory. Refuses a body with more structure than a
 * memory can have, so that no body blocks other requests for long.
 *
 * @throws EngramError the errors of `parseJson`, and `invalid_argument` for too much structure.
 */
export async function readJson(bytes: Buffer, integers?: LargeIntegers): Promise<unknown> {
  // Such a short text cannot exceed any limit.
  if (bytes.length <= jsonLevelsMax) return parseJson(bytes, integers);
  const work = new LongWork();
  const scan = new JsonScan(bytes);
  for (let ended = false; !ended;) {
    ended = scan.advance(scanBytes);
    if (scan.complaint !== undefined) throw scan.complaint;
    await work.step();
  }
  return parseJson(bytes, integers);
}

/**
 * What `readJson` returns for a short, valid body, without waiting for a turn. Undefined for any other body: `readJson`
 * then reads it, or says what is wrong.
 */
export function readShortJson(bytes: Buffer): unknown {
  if (bytes.length > scanBytes || !isUtf8(bytes)) return undefined;
  // A shorter text cannot exceed any limit.
  if (bytes.length > jsonLevelsMax) {
    const scan = new JsonScan(bytes);
    scan.advance(scanBytes);
    if (scan.complaint !== undefined) return undefined;
  }
  try {
    return parseUtf8(bytes);
  } catch {
    return undefined;
  }
}

/**
 * Parses bytes as strict JSON, without repairs. If a key occurs twice in an object, the last value counts, as in
 * `JSON.parse`.
 *
 * @throws EngramError `invalid_argument`: not UTF-8, not JSON, a key that would reach a
 *   prototype, or an integer that would be rounded.
 */
function parseJson(bytes: Buffer, integers?: LargeIntegers): unknown {
  refuseForeignBytes(bytes);
  try {
    return parseUtf8(bytes, 0, bytes.length, integers);
  } catch (cause) {
    throw cause instanceof SyntaxError ? notJson(cause) : cause;
  }
}

/**
 * The same for a part of a buffer that is known to be UTF-8.
 *
 * @throws SyntaxError: not JSON. EngramError `invalid_argument`: a key that would reach a prototype, or an integer
 *   that would be rounded.
 */
export function parseUtf8(bytes: Buffer, start = 0, end = bytes.length, integers: LargeIntegers = 'refused'): unknown {
  const text = decode(bytes, start + lengthOfBom(bytes, start), end);
  const value: unknown = JSON.parse(text);
  if (mayNamePrototype(text)) refusePrototypeKeys(value);
  if (!hasLongNumber(value)) return value;
  if (integers === 'as-strings') {
    const quoted = quoteRoundedIntegers(text);
    return quoted === text ? value : JSON.parse(quoted);
  }
  refuseRoundedIntegers(text);
  return value;
}

/** Decoding would silently replace invalid bytes with U+FFFD and store different text than the client sent. */
export function refuseForeignBytes(bytes: Buffer): void {
  if (isUtf8(bytes)) return;
  throw invalid(
    `the body is not UTF-8: byte ${firstForeignByte(bytes)} begins no valid character`,
    'Encode the JSON as UTF-8 and send it again.',
  );
}

export function lengthOfBom(bytes: Buffer, start = 0): number {
  return BOM.every((byte, at) => bytes[start + at] === byte) ? BOM.length : 0;
}

/**
 * Decodes valid UTF-8. `toString` takes up to ten times as long for long text that is not ASCII, and half as long
 * for short text.
 */
function decode(bytes: Buffer, start = 0, end = bytes.length): string {
  if (end - start < 4_096) return bytes.toString('utf8', start, end);
  const part = bytes.subarray(start, end);
  return isAscii(part) ? part.toString('latin1') : transcode(part, 'utf8', 'utf16le').toString('utf16le');
}

/**
 * The message of `JSON.parse` names either a position or the text around the error. Such text goes into the hint,
 * because messages are logged. For the same reason, the original error is not the cause.
 *
 * @param part Precedes the reason if only a part of the body was parsed.
 */
export function notJson({ message }: SyntaxError, part = ''): EngramError {
  const quoted = /"(.*)"/s.exec(message)?.[1];
  if (quoted === undefined) return invalidJson(`${part}${message}`);
  const token = /^Unexpected token '(.)'/s.exec(message)?.[1];
  const place = token === undefined ? describeValue(quoted) : `${describeValue(token)} in ${describeValue(quoted)}`;
  return invalidJson(`${part}Unexpected token`, `Correct the JSON at ${place} and send it again.`);
}

/** Its cause is a `SyntaxError`, which tells it from other invalid bodies. */
export function invalidJson(reason: string, hint = 'Correct the JSON and send it again.'): EngramError {
  const cause = new SyntaxError(reason);
  return new EngramError('invalid_argument', `the body is not valid JSON: ${reason}`, { hint, cause });
}

/** A quick check of the text. An escape may encode any key, so texts with escapes are walked as well. */
function mayNamePrototype(text: string): boolean {
  return text.includes('__proto__') || text.includes('"constructor"') || text.includes('\\u');
}

/**
 * Walks the value with an explicit stack, so that deep nesting cannot overflow the call stack. Only own keys count,
 * because `JSON.parse` sets no prototype.
 */
function refusePrototypeKeys(value: unknown): void {
  const pending: unknown[] = [value];
  while (pending.length > 0) {
    const next = pending.pop();
    if (typeof next !== 'object' || next === null) continue;
    if (Object.hasOwn(next, '__proto__')) throw prototypeKey('__proto__');
    if (Object.hasOwn(next, 'constructor')) {
      const { constructor } = next as { constructor: unknown };
      if (typeof constructor === 'object' && constructor !== null && Object.hasOwn(constructor, 'prototype')) {
        throw prototypeKey('constructor.prototype');
      }
    }
    for (const item of Object.values(next)) if (typeof item === 'object' && item !== null) pending.push(item);
  }
}

/** Only a number of 16 digits can have been rounded. Searching the text of a vector for one takes half as long as parsing it. */
function hasLongNumber(value: unknown): boolean {
  const pending: object[] = [[value]];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const items: readonly unknown[] = Array.isArray(next) ? next : Object.values(next);
    if (isPlainVector(items)) continue;
    for (let at = 0; at < items.length; at++) {
      const item = items[at];
      if (typeof item === 'number') {
        if (Math.abs(item) >= 1e15) return true;
      } else if (typeof item === 'object' && item !== null) pending.push(item);
    }
  }
  return false;
}

/** V8 boxes every component of a vector that meets code which has also read arrays of objects. */
function isPlainVector(items: readonly unknown[]): boolean {
  if (items.length < 32 || typeof Reflect.get(items, 0) !== 'number') return false;
  for (let at = 0; at < items.length; at++) {
    const item = items[at];
    if (typeof item !== 'number' || Math.abs(item) >= 1e15) return false;
  }
  return true;
}

function prototypeKey(key: string): EngramError {
  return invalid(
    `the body has the key ${key}, which many programs would take for an object's prototype`,
    `Rename or remove the key ${key}.`,
  );
}

/** The offset of the first byte that is not valid UTF-8. Runs only after a body was refused. */
function firstForeignByte(bytes: Buffer): number {
  // Binary search. All bytes before `valid` are valid and end with a complete character. The error is before
  // `suspect`. No byte is checked twice.
  let valid = 0;
  let suspect = bytes.length;
  while (suspect - valid > 8) {
    const middle = (valid + suspect) >> 1;
    // The middle may be inside a character, after up to three of its bytes.
    const whole = [0, 1, 2, 3].map((cut) => middle - cut).find((end) => isUtf8(bytes.subarray(valid, end)));
    if (whole === undefined) suspect = middle;
    else valid = whole;
  }
  for (;;) {
    const length = [1, 2, 3, 4].find(
      (count) => valid + count <= bytes.length && isUtf8(bytes.subarray(valid, valid + count)),
    );
    if (length === undefined) return valid;
    valid += length;
  }
}

function invalid(message: string, hint: string): EngramError {
  return new EngramError('invalid_argument', message, { hint });
}
