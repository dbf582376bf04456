import { wrongArgument } from './errors.js';
import { describeValue } from './describe-value.js';
import { utf8Encode } from './utf8.js';

/**
 * The XXH64 hash of bytes or of the UTF-8 encoding of a string, as the xxHash specification defines it. The result is
 * an unsigned 64-bit bigint. It is the same on every machine and in every release, because placement and random streams
 * depend on it. The hash is not cryptographic: do not use it where an attacker gains from a collision.
 */
export function hash64(input: string | Uint8Array, seed = 0n): bigint {
  if (seed !== BigInt.asUintN(64, seed))
    throw wrongArgument(`the seed of hash64 is an unsigned 64-bit integer, not ${describeValue(seed)}`);
  const isShort = typeof input === 'string' && copiesAscii(input);
  const bytes = isShort ? shortText : typeof input === 'string' ? utf8Encode(input) : input;
  if (!ArrayBuffer.isView(bytes)) throw wrongArgument(`hash64 takes text or bytes, not ${describeValue(input)}`);
  const length = isShort ? input.length : bytes.length;
  const stripesEnd = length - (length % 32);
  hash[0] = seed;
  if (stripesEnd > 0) hashStripes(bytes, stripesEnd);
  else hash[0] = BigInt.asUintN(64, hash[0]! + prime5);
  setWord(length, Math.floor(length / 2 ** 32));
  hash[0] = BigInt.asUintN(64, hash[0]! + word[0]!);
  hashTail(bytes, stripesEnd, length);
  avalanche();
  return hash[0]!;
}

/**
 * Scrambles an integer: every one of its lowest 32 bits affects every bit of the result, an unsigned 32-bit integer. Cheap
 * enough for each record or event. It is the finalizer of MurmurHash3, and the same in every release.
 */
export function mix32(value: number): number {
  let h = value | 0;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}

const prime1 = 0x9e3779b185ebca87n;
const prime2 = 0xc2b2ae3d27d4eb4fn;
const prime3 = 0x165667b19e3779f9n;
const prime4 = 0x85ebca77c2b2ae63n;
const prime5 = 0x27d4eb2f165667c5n;

// V8 computes with machine words and allocates no bigint, as long as each value comes from a typed array and goes through
// `asUintN` into one within a function. So no bigint is passed to a helper. All calls share these arrays, because each runs to
// its end before the next begins.
const hash = /* @__PURE__ */ new BigUint64Array(1);
const lanes = /* @__PURE__ */ new BigUint64Array(4);
const word = /* @__PURE__ */ BigUint64Array.of(1n);
const halves = /* @__PURE__ */ (() => new Int32Array(word.buffer))();
/** The place of the low half, by the byte order of the machine. */
const low = /* @__PURE__ */ halves.indexOf(1);
const shortText = /* @__PURE__ */ new Uint8Array(512);

/** Whether the text is ASCII, and now at the start of `shortText`. */
function copiesAscii(text: string): boolean {
  if (text.length > shortText.length) return false;
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit >= 0x80) return false;
    shortText[at] = unit;
  }
  return true;
}

/** Stripes of 32 bytes run through four independent lanes, which are then folded into one. */
function hashStripes(bytes: Uint8Array, end: number): void {
  lanes[0] = BigInt.asUintN(64, hash[0]! + prime1 + prime2);
  lanes[1] = BigInt.asUintN(64, hash[0]! + prime2);
  lanes[2] = hash[0]!;
  lanes[3] = BigInt.asUintN(64, hash[0]! - prime1);
  for (let at = 0; at < end; at += 8) {
    const lane = (at >>> 3) & 3;
    setWord(halfAt(bytes, at), halfAt(bytes, at + 4));
    const sum = BigInt.asUintN(64, lanes[lane]! + word[0]! * prime2);
    lanes[lane] = BigInt.asUintN(64, ((sum << 31n) | (sum >> 33n)) * prime1);
  }
  const first = lanes[0]!;
  const second = lanes[1]!;
  const third = lanes[2]!;
  const fourth = lanes[3]!;
  hash[0] = BigInt.asUintN(64, ((first << 1n) | (first >> 63n)) + ((second << 7n) | (second >> 57n)));
  hash[0] = BigInt.asUintN(64, hash[0]! + ((third << 12n) | (third >> 52n)) + ((fourth << 18n) | (fourth >> 46n)));
  for (let lane = 0; lane < 4; lane++) {
    const product = BigInt.asUintN(64, lanes[lane]! * prime2);
    hash[0] = BigInt.asUintN(64, (hash[0]! ^ (((product << 31n) | (product >> 33n)) * prime1)) * prime1 + prime4);
  }
}

/** Hashes what is left after the stripes, at most 31 bytes: 8 bytes at a time, then 4, then single bytes. */
function hashTail(bytes: Uint8Array, start: number, end: number): void {
  let at = start;
  for (; at + 8 <= end; at += 8) {
    setWord(halfAt(bytes, at), halfAt(bytes, at + 4));
    const product = BigInt.asUintN(64, word[0]! * prime2);
    const mixed = BigInt.asUintN(64, hash[0]! ^ (((product << 31n) | (product >> 33n)) * prime1));
    hash[0] = BigInt.asUintN(64, ((mixed << 27n) | (mixed >> 37n)) * prime1 + prime4);
  }
  if (at + 4 <= end) {
    setWord(halfAt(bytes, at), 0);
    const mixed = BigInt.asUintN(64, hash[0]! ^ (word[0]! * prime1));
    hash[0] = BigInt.asUintN(64, ((mixed << 23n) | (mixed >> 41n)) * prime2 + prime3);
    at += 4;
  }
  for (; at < end; at++) {
    setWord(bytes[at]!, 0);
    const mixed = BigInt.asUintN(64, hash[0]! ^ (word[0]! * prime5));
    hash[0] = BigInt.asUintN(64, ((mixed << 11n) | (mixed >> 53n)) * prime1);
  }
}

/** Every input bit ends up affecting every output bit. */
function avalanche(): void {
  const first = hash[0]!;
  const second = BigInt.asUintN(64, (first ^ (first >> 33n)) * prime2);
  const third = BigInt.asUintN(64, (second ^ (second >> 29n)) * prime3);
  hash[0] = BigInt.asUintN(64, third ^ (third >> 32n));
}

function setWord(lowHalf: number, highHalf: number): void {
  halves[low] = lowHalf;
  halves[1 - low] = highHalf;
}

function halfAt(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
}
