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
  halves.setBigInt64(0, seed);
  if (stripesEnd > 0) hashStripes(bytes, stripesEnd, halves.getInt32(0), halves.getInt32(4));
  else hash.set(halves.getInt32(0), halves.getInt32(4)).add(prime5);
  hash.add(other.set(Math.floor(length / 2 ** 32), length | 0));
  hashTail(bytes, stripesEnd, length);
  avalanche();
  halves.setInt32(0, hash.high);
  halves.setInt32(4, hash.low);
  return halves.getBigUint64(0);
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

/** An integer of 64 bits that changes in place. Each operation on a bigint would allocate. */
class Word {
  high = 0;
  low = 0;

  set(high: number, low: number): this {
    this.high = high | 0;
    this.low = low | 0;
    return this;
  }

  add({ high, low }: Word): this {
    const sum = (this.low >>> 0) + (low >>> 0);
    return this.set(this.high + high + (sum > 0xffffffff ? 1 : 0), sum);
  }

  xor({ high, low }: Word): this {
    return this.set(this.high ^ high, this.low ^ low);
  }

  multiply({ high, low }: Word): this {
    const a0 = this.low & 0xffff;
    const a1 = this.low >>> 16;
    const b0 = low & 0xffff;
    const b1 = low >>> 16;
    const first = (Math.imul(a1, b0) + (Math.imul(a0, b0) >>> 16)) | 0;
    const second = (Math.imul(a0, b1) + (first & 0xffff)) | 0;
    const carry = Math.imul(a1, b1) + (first >>> 16) + (second >>> 16);
    return this.set(carry + Math.imul(this.high, low) + Math.imul(this.low, high), Math.imul(this.low, low));
  }

  /** @param bits From 1 to 31. */
  rotateLeft(bits: number): this {
    const { high, low } = this;
    return this.set((high << bits) | (low >>> (32 - bits)), (low << bits) | (high >>> (32 - bits)));
  }
}

const word = (high = 0, low = 0): Word => new Word().set(high, low);
const prime1 = /* @__PURE__ */ word(0x9e3779b1, 0x85ebca87);
const prime2 = /* @__PURE__ */ word(0xc2b2ae3d, 0x27d4eb4f);
const prime3 = /* @__PURE__ */ word(0x165667b1, 0x9e3779f9);
const prime4 = /* @__PURE__ */ word(0x85ebca77, 0xc2b2ae63);
const prime5 = /* @__PURE__ */ word(0x27d4eb2f, 0x165667c5);
const minusPrime1 = /* @__PURE__ */ word(0x61c8864e, 0x7a143579);

// All calls share these, because each runs to its end before the next begins.
const hash = /* @__PURE__ */ word();
const other = /* @__PURE__ */ word();
const lanes = [/* @__PURE__ */ word(), /* @__PURE__ */ word(), /* @__PURE__ */ word(), /* @__PURE__ */ word()] as const;
const laneRotations = [1, 7, 12, 18] as const;
const halves = /* @__PURE__ */ new DataView(/* @__PURE__ */ new ArrayBuffer(8));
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
function hashStripes(bytes: Uint8Array, end: number, seedHigh: number, seedLow: number): void {
  lanes[0].set(seedHigh, seedLow).add(prime1).add(prime2);
  lanes[1].set(seedHigh, seedLow).add(prime2);
  lanes[2].set(seedHigh, seedLow);
  lanes[3].set(seedHigh, seedLow).add(minusPrime1);
  for (let at = 0; at < end; at += 8)
    lanes[(at >>> 3) & 3]!.add(wordAt(bytes, at).multiply(prime2)).rotateLeft(31).multiply(prime1);
  hash.set(0, 0);
  for (let at = 0; at < 4; at++) hash.add(other.set(lanes[at]!.high, lanes[at]!.low).rotateLeft(laneRotations[at]!));
  for (const lane of lanes) hash.xor(round(lane)).multiply(prime1).add(prime4);
}

/** Hashes what is left after the stripes, at most 31 bytes: 8 bytes at a time, then 4, then single bytes. */
function hashTail(bytes: Uint8Array, start: number, end: number): void {
  let at = start;
  for (; at + 8 <= end; at += 8)
    hash
      .xor(round(wordAt(bytes, at)))
      .rotateLeft(27)
      .multiply(prime1)
      .add(prime4);
  if (at + 4 <= end) {
    hash
      .xor(other.set(0, halfAt(bytes, at)).multiply(prime1))
      .rotateLeft(23)
      .multiply(prime2)
      .add(prime3);
    at += 4;
  }
  for (; at < end; at++) hash.xor(other.set(0, bytes[at]!).multiply(prime5)).rotateLeft(11).multiply(prime1);
}

/** Every input bit ends up affecting every output bit. The shifts are by 33, 29 and 32 bits. */
function avalanche(): void {
  hash.xor(other.set(0, hash.high >>> 1)).multiply(prime2);
  hash.xor(other.set(hash.high >>> 29, (hash.high << 3) | (hash.low >>> 29))).multiply(prime3);
  hash.xor(other.set(0, hash.high));
}

function round(input: Word): Word {
  return input.multiply(prime2).rotateLeft(31).multiply(prime1);
}

function wordAt(bytes: Uint8Array, at: number): Word {
  return other.set(halfAt(bytes, at + 4), halfAt(bytes, at));
}

function halfAt(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
}
