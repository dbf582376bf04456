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
  const shifts = new Map<number, number>();
  let { at, hlcHighWater } = start;
  let next: number = start.nextLsn;
  let [sound, runStart, register] = [start, at, ~0];
  let [groupAt, groupLsn] = [at, next];
  while (bytes.length - at >= FRAME_HEADER_BYTES && view.getUint16(at + 4, true) === FRAME_MAGIC) {
    const kind = view.getUint8(at + 6);
    const bodyBytes = Math.ceil((view.getUint8(at + 7) + view.getUint32(at + 8, true)) / 8) * 8;
    const position = getUint53(view, at + 16);
    const indexInGroup = view.getUint32(at + 48, true);
    const isEntry = kind === KIND_ENTRY && position === next && indexInGroup < position;
    if (!isEntry && (kind !== KIND_SYNC_MARKER || position >= next)) break;
    if (at + FRAME_HEADER_BYTES + bodyBytes > bytes.length) break;
    if (isEntry) {
      if (indexInGroup === 0) [groupAt, groupLsn] = [at, next];
      const hlc = view.getBigUint64(at + 24, true) as Hlc;
      if (hlc > hlcHighWater) hlcHighWater = hlc;
      next++;
    }
    let bodyShift = shifts.get(bodyBytes);
    if (bodyShift === undefined) shifts.set(bodyBytes, (bodyShift = shiftBy(bodyBytes)));
    const headerChecksum = view.getInt32(at, true);
    register = multiply(register ^ headerChecksum, checksumShift);
    register = multiply(register ^ ~seed, headerShift) ^ ~headerChecksum;
    register = multiply(register ^ ~seed, bodyShift) ^ ~view.getInt32(at + 52, true);
    at += FRAME_HEADER_BYTES + bodyBytes;
    if (at - runStart < runBytes) continue;
    if (checksum(bytes.subarray(runStart, at), 0) !== ~register >>> 0) break;
    sound = { at: groupAt, nextLsn: lsn(groupLsn), hlcHighWater };
    [runStart, register] = [at, ~0];
  }
  return sound;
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

const checksumShift = shiftBy(4);
const headerShift = shiftBy(FRAME_HEADER_BYTES - 4);
