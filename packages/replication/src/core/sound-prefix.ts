import type { Hlc } from '@engram/kernel';
import type { Checksum } from './checksum.js';
import { lsn, type Lsn } from './lsn.js';
import { FRAME_HEADER_BYTES, FRAME_MAGIC, getUint53, KIND_ENTRY, KIND_SYNC_MARKER } from './record.js';

/** A place in a segment before which all frames are valid and in sequence. */
export interface ScanPosition {
  readonly at: number;
  readonly nextLsn: Lsn;
  readonly hlcHighWater: Hlc;
}

const runBytes = 2 ** 18;
const hlcAt = 24;

/**
 * Passes over valid frames several times as fast as `FrameReader`, which calls the checksum twice for each. CRC-32 is linear, so the
 * checksums that a run of frames states yield that of the whole run, and one call verifies them all.
 *
 * Returns `start`, or the position of a valid entry that begins a group. It stops before anything unusual.
 */
export function skipSoundFrames(
  bytes: Uint8Array,
  start: ScanPosition,
  seed: number,
  checksum: Checksum,
): ScanPosition {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const checksumShift = factorOf(shiftBy(4));
  const headerShift = factorOf(shiftBy(FRAME_HEADER_BYTES - 4));
  const shifts = new Map<number, Factor>();
  let { at } = start;
  /** Where the greatest timestamp is. A bigint for each frame would be slow. */
  let latest = -1;
  let next: number = start.nextLsn;
  let [sound, runStart, register] = [start, at, ~0];
  let [groupAt, groupLsn] = [at, next];
  while (bytes.length - at >= FRAME_HEADER_BYTES && view.getUint16(at + 4, true) === FRAME_MAGIC) {
    const kind = view.getUint8(at + 6);
    const bodyBytes = bodyBytesAt(view, at);
    const position = getUint53(view, at + 16);
    const indexInGroup = view.getUint32(at + 48, true);
    const isEntry = kind === KIND_ENTRY && position === next && indexInGroup < position;
    if (!isEntry && (kind !== KIND_SYNC_MARKER || position >= next)) break;
    if (at + FRAME_HEADER_BYTES + bodyBytes > bytes.length) break;
    if (isEntry) {
      if (indexInGroup === 0) [groupAt, groupLsn] = [at, next];
      if (latest < 0 || isGreater(view, at + hlcAt, latest)) latest = at + hlcAt;
      next++;
    }
    let bodyShift = shifts.get(bodyBytes);
    if (bodyShift === undefined) shifts.set(bodyBytes, (bodyShift = factorOf(shiftBy(bodyBytes))));
    const headerChecksum = view.getInt32(at, true);
    register = times(register ^ headerChecksum, checksumShift);
    register = times(register ^ ~seed, headerShift) ^ ~headerChecksum;
    register = times(register ^ ~seed, bodyShift) ^ ~view.getInt32(at + 52, true);
    at += FRAME_HEADER_BYTES + bodyBytes;
    if (at - runStart < runBytes) continue;
    if (checksum(bytes.subarray(runStart, at), 0) !== ~register >>> 0) break;
    const hlc = latest < 0 ? start.hlcHighWater : (view.getBigUint64(latest, true) as Hlc);
    sound = { at: groupAt, nextLsn: lsn(groupLsn), hlcHighWater: hlc > start.hlcHighWater ? hlc : start.hlcHighWater };
    [runStart, register] = [at, ~0];
  }
  return sound;
}

/** The offsets of entries, at least `gapBytes` apart, in a segment whose frames are valid from an offset on. */
export function placesIn(
  bytes: Uint8Array,
  from: number,
  gapBytes: number,
): { readonly lsn: Lsn; readonly offset: number }[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const places = [];
  let wanted = from;
  for (let at = from; at < bytes.length; at += FRAME_HEADER_BYTES + bodyBytesAt(view, at)) {
    if (at < wanted || view.getUint8(at + 6) !== KIND_ENTRY) continue;
    places.push({ lsn: lsn(getUint53(view, at + 16)), offset: at });
    wanted = at + gapBytes;
  }
  return places;
}

const bodyBytesAt = (view: DataView, at: number): number =>
  Math.ceil((view.getUint8(at + 7) + view.getUint32(at + 8, true)) / 8) * 8;

/** Compares the 64-bit numbers at two offsets. */
function isGreater(view: DataView, a: number, b: number): boolean {
  const difference = view.getUint32(a + 4, true) - view.getUint32(b + 4, true);
  return difference === 0 ? view.getUint32(a, true) > view.getUint32(b, true) : difference > 0;
}

/** Polynomials over GF(2) have their lowest coefficient in the highest bit, as in the register of CRC-32. */
const [one, xToThe8, polynomial] = [1 << 31, 1 << 23, 0xedb88320 | 0];

/** The product modulo the polynomial of CRC-32. */
function multiply(a: number, b: number): number {
  let product = 0;
  for (let rest = a, term = b; rest !== 0; rest <<= 1) {
    product ^= term & (rest >> 31);
    term = (term >>> 1) ^ (polynomial & -(term & 1));
  }
  return product;
}

/** The factor by which this many bytes of zeros change the register. */
function shiftBy(bytes: number): number {
  let result = one;
  for (let left = bytes, power = xToThe8; left > 0; left = Math.floor(left / 2), power = multiply(power, power))
    if (left % 2 === 1) result = multiply(result, power);
  return result;
}

/** The products of a polynomial with each value of each half byte. */
type Factor = Int32Array;

function factorOf(factor: number): Factor {
  const products = new Int32Array(128);
  for (let bit = 0; bit < 32; bit++) {
    const [row, value, product] = [16 * (bit >> 2), 1 << (bit & 3), multiply(1 << bit, factor)];
    for (let below = 0; below < value; below++) products[row + value + below] = products[row + below]! ^ product;
  }
  return products;
}

function times(a: number, factor: Factor): number {
  let product = 0;
  for (let row = 0, rest = a; row < 128; row += 16, rest >>>= 4) product ^= factor[row + (rest & 15)]!;
  return product;
}
