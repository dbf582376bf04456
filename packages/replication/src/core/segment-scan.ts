import type { Hlc } from '@engram/kernel';
import type { Checksum } from './checksum.js';
import { lsn, plus, type Lsn } from './lsn.js';
import { FrameReader, type FrameFault } from './record.js';
import { decodeSegmentHeader, frameSeed, SEGMENT_HEADER_BYTES, type SegmentHeader } from './segment-header.js';
import { skipSoundFrames, type ScanPosition } from './sound-prefix.js';

/** The valid content of one segment, up to the first byte that is not the expected frame. */
export interface SegmentScan {
  readonly entries: number;
  /** The position that the next entry would have. */
  readonly nextLsn: Lsn;
  readonly hlcHighWater: Hlc;
  /** Everything up to here was durable. Proof is a later frame, or the existence of the segment itself. */
  readonly provenLsn: Lsn;
  /** Offset of the first frame without such proof. Equal to `soundBytes` if every frame is proven. */
  readonly unprovenOffset: number;
  /**
   * Size of the header and the valid frames. Zeros from there to the end of the file are preallocated space, not a
   * fault.
   */
  readonly soundBytes: number;
  /** True if the segment ends with a marker that a later segment exists. */
  readonly continued: boolean;
  readonly fault?: SegmentFault;
}

/** The first bytes of a segment that are not the expected frame. */
export interface SegmentFault {
  readonly offset: number;
  /** Bytes from `offset` to the end of the file. */
  readonly bytes: number;
  readonly reason: FrameFault | 'a frame out of sequence';
  /**
   * Number of valid frames after the fault. An unfinished group can leave some, because a disk may reorder its
   * sectors.
   */
  readonly readableAfter: number;
  /**
   * A valid frame which proves that the missing frame had been durable. Without it, the fault is a torn tail: a crash
   * interrupted the write of the last group.
   */
  readonly proof?: { readonly offset: number; readonly missingThrough: Lsn };
}

/** Scans a segment with a valid header. Pure, never throws. */
export function scanSegment(bytes: Uint8Array, header: SegmentHeader, checksum: Checksum): SegmentScan {
  const start = { at: SEGMENT_HEADER_BYTES, nextLsn: header.firstLsn, hlcHighWater: header.hlcHighWater };
  return scanFrom(bytes, header, start, checksum);
}

/** The first valid entry at or after an offset that begins a group. Undefined if there is none, or if the header is invalid. */
export function firstGroupFrom(
  bytes: Uint8Array,
  offset: number,
  checksum: Checksum,
): Omit<ScanPosition, 'hlcHighWater'> | undefined {
  const decoded = decodeSegmentHeader(bytes, checksum);
  if (decoded.kind === 'invalid') return undefined;
  const reader = new FrameReader(bytes, frameSeed(decoded.header.logId, decoded.header.firstLsn, checksum), checksum);
  for (let found = reader.search(offset); found; found = reader.search(found.at + found.frame.bytes))
    if (found.frame.kind === 'entry' && found.frame.lsn === found.frame.groupFirst)
      return { at: found.at, nextLsn: found.frame.lsn };
  return undefined;
}

/** @param start The first frame, or an entry that begins a group. The frames before it count as valid. */
export function scanFrom(
  bytes: Uint8Array,
  header: SegmentHeader,
  start: ScanPosition,
  checksum: Checksum,
): SegmentScan {
  const seed = frameSeed(header.logId, header.firstLsn, checksum);
  const reader = new FrameReader(bytes, seed, checksum);
  let { at, nextLsn, hlcHighWater } = skipSoundFrames(bytes, start, seed, checksum);
  let proven = header.firstLsn - 1;
  let unprovenOffset = at;
  let continued = false;
  let fault: SegmentFault | undefined;

  while (at < bytes.length && fault === undefined) {
    const frame = reader.at(at);
    if (frame.kind === 'invalid') {
      if (frame.reason === 'zeros instead of a frame' && reader.zerosFrom(at)) break;
      fault = describeFault(reader, bytes.length, at, nextLsn, frame.reason);
    } else if (frame.kind === 'entry' ? frame.lsn !== nextLsn : frame.durable >= nextLsn) {
      fault = describeFault(reader, bytes.length, at, nextLsn, 'a frame out of sequence');
    } else if (frame.kind === 'entry') {
      if (frame.groupFirst > proven + 1) proven = frame.groupFirst - 1;
      if (frame.lsn === frame.groupFirst) unprovenOffset = at;
      if (frame.entry.hlc > hlcHighWater) hlcHighWater = frame.entry.hlc;
      nextLsn = plus(nextLsn, 1);
      at += frame.bytes;
    } else {
      if (frame.durable > proven) proven = frame.durable;
      continued = frame.continued;
      at += frame.bytes;
      if (proven === nextLsn - 1) unprovenOffset = at;
    }
  }
  return {
    entries: nextLsn - header.firstLsn,
    nextLsn,
    hlcHighWater,
    provenLsn: lsn(proven),
    unprovenOffset,
    soundBytes: at,
    continued,
    ...(fault && { fault }),
  };
}

function describeFault(
  reader: FrameReader,
  fileBytes: number,
  at: number,
  expected: Lsn,
  reason: SegmentFault['reason'],
): SegmentFault {
  const fault = { offset: at, bytes: fileBytes - at, reason };
  let readableAfter = 0;
  // The search starts at the fault itself: a valid frame out of sequence is proof too.
  for (let found = reader.search(at); found; found = reader.search(found.at + found.frame.bytes)) {
    const { frame } = found;
    readableAfter++;
    if (frame.kind === 'sync-marker' && frame.durable >= expected) {
      return { ...fault, readableAfter, proof: { offset: found.at, missingThrough: frame.durable } };
    }
    // An interrupted write leaves each byte in its own place or does not write it, so it never leaves a frame at the
    // place of another. If the expected entry comes after the fault, a sync marker was in between, and that marker
    // was synced before the next group.
    if (frame.kind === 'entry' && (frame.groupFirst > expected || frame.lsn <= expected || found.at === at)) {
      return {
        ...fault,
        readableAfter,
        proof: { offset: found.at, missingThrough: lsn(Math.max(frame.lsn - 1, expected)) },
      };
    }
  }
  return { ...fault, readableAfter };
}
