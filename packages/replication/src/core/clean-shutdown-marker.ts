import type { Checksum } from './checksum.js';
import { lsn, type Lsn } from './lsn.js';

/**
 * This marker, in its own file next to the segments, records how far the log is durable. It is exact after a clean
 * shutdown, and may lag while the log is open. A log that ends earlier is damaged: a crash cannot explain it.
 *
 * ```text
 * 0  "ENGRAMCL"   8  log id u64   16  next lsn u64   24  reserved bytes u32   28  CRC-32 of bytes 0–27
 * ```
 */
export interface CleanShutdownMarker {
  readonly logId: bigint;
  readonly nextLsn: Lsn;
  /** The durable length of the segment with the entry before `nextLsn`, while it is the newest. @internal */
  readonly reservedBytes?: number;
}

/** File name of the marker in the log directory. */
export const CLEAN_SHUTDOWN_FILE = 'clean-shutdown';
/** Size of the marker in bytes. */
export const CLEAN_MARK_BYTES = 32;

const magic = [0x45, 0x4e, 0x47, 0x52, 0x41, 0x4d, 0x43, 0x4c]; // "ENGRAMCL"

/** Encodes the marker, checksum included. */
export function encodeCleanMark(mark: CleanShutdownMarker, checksum: Checksum): Uint8Array {
  const bytes = new Uint8Array(CLEAN_MARK_BYTES);
  const view = new DataView(bytes.buffer);
  bytes.set(magic);
  view.setBigUint64(8, mark.logId, true);
  view.setBigUint64(16, BigInt(mark.nextLsn), true);
  view.setUint32(24, mark.reservedBytes ?? 0, true);
  view.setUint32(28, checksum(bytes.subarray(0, 28), 0), true);
  return bytes;
}

/**
 * Decodes the marker. Returns undefined if the bytes are not a valid marker. Recovery then relies on the segments
 * alone.
 */
export function decodeCleanMark(bytes: Uint8Array, checksum: Checksum): CleanShutdownMarker | undefined {
  if (bytes.length !== CLEAN_MARK_BYTES || magic.some((byte, index) => bytes[index] !== byte)) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, CLEAN_MARK_BYTES);
  if (view.getUint32(28, true) !== checksum(bytes.subarray(0, 28), 0)) return undefined;
  const nextLsn = Number(view.getBigUint64(16, true));
  if (!Number.isSafeInteger(nextLsn)) return undefined;
  const reservedBytes = view.getUint32(24, true);
  return { logId: view.getBigUint64(8, true), nextLsn: lsn(nextLsn), ...(reservedBytes > 0 && { reservedBytes }) };
}
