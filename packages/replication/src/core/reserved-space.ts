import type { Checksum } from './checksum.js';
import type { CleanShutdownMarker } from './clean-shutdown-marker.js';
import { FRAME_HEADER_BYTES, FrameReader } from './record.js';
import { frameSeed, type SegmentHeader } from './segment-header.js';

const sectorBytes = 512;
/** The first bytes of a frame, which are never all zeros. */
const leadBytes = 8;

/**
 * Tells damage to the last group from a write that a crash has interrupted. Groups overwrite zeros that are durable, and the marker
 * says how far those reach. A crash does not shorten that space, and leaves each sector of it either written or as it was.
 *
 * @param at Where the valid frames of the newest segment end.
 * @returns Why a crash cannot explain that end, or undefined if it can.
 */
export function damageInReservedSpace(
  bytes: Uint8Array,
  { logId, firstLsn }: SegmentHeader,
  at: number,
  mark: CleanShutdownMarker | undefined,
  checksum: Checksum,
): string | undefined {
  if (!mark?.reservedBytes || firstLsn >= mark.nextLsn) return undefined;
  const areZeros = (from: number, to: number): boolean => to <= bytes.length && !bytes.subarray(from, to).some(Boolean);
  const reader = new FrameReader(bytes, frameSeed(logId, firstLsn, checksum), checksum);
  const frameBytes = reader.wantedBytes(at);
  const end = at + (frameBytes ?? FRAME_HEADER_BYTES);
  // A group beyond the space is acknowledged only once the marker includes it.
  if (end > mark.reservedBytes || areZeros(at, at + leadBytes)) return undefined;
  if (end > bytes.length) return `the file has ${bytes.length} of its ${mark.reservedBytes} bytes`;
  // A header alone is a sync marker, and holds no entry.
  if (frameBytes === undefined && end + leadBytes <= bytes.length && reader.zerosFrom(end)) return undefined;
  for (let sector = at - (at % sectorBytes) + sectorBytes; sector < end; sector += sectorBytes)
    if (areZeros(sector, Math.min(sector + sectorBytes, bytes.length))) return undefined;
  return 'a frame that was written whole has changed';
}
