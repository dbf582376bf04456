/**
 * What the database knows of segments. It is committed together with the memories, so after any crash the records of a space are
 * exactly those of its segment and its tail.
 */
import type { MemoryId, SpaceId } from '@engram/kernel';
import { open, seal } from '../records/record-codec.js';

/** Of the memories and tombstones of a space, as of the same commit. */
export interface SpaceCounts {
  readonly memories: number;
  readonly bytes: number;
  readonly forgotten: number;
  readonly digest: number;
}

/** A complete file. */
export interface SegmentFile {
  readonly file: number;
  readonly fileBytes: number;
  readonly checksum: number;
  /** See `segmentEdition`. */
  readonly edition: string;
}

/** The ids of a space that one commit has changed. */
export interface TailPart {
  readonly space: SpaceId;
  readonly ids: readonly MemoryId[];
}

export type SegmentHead = { readonly kind: 'head'; readonly space: SpaceId } & SegmentFile & SpaceCounts;

export type SegmentRecord = SegmentHead | ({ readonly kind: 'tail' } & TailPart);

/** All keys begin with it. */
export const segmentKeyPrefix = 'segment/';

export const headKeyPrefix = `${segmentKeyPrefix}head/`;

export const headKey = (space: SpaceId): string => `${headKeyPrefix}${space}`;
/** In the order of the numbers, so that the parts of one commit share their pages. */
export const tailKey = (number: number): string => `${segmentKeyPrefix}tail/${String(number).padStart(16, '0')}`;
export const numberInKey = (key: string): number => Number(key.slice(key.lastIndexOf('/') + 1));

export function encodeSegmentRecord(record: SegmentRecord): Uint8Array {
  return seal([1, JSON.stringify(record)]);
}

/** Throws EngramError `store_damaged`. */
export function decodeSegmentRecord(bytes: Uint8Array): SegmentRecord {
  return JSON.parse(open(bytes, 2, 'the record of a segment')[1] as string) as SegmentRecord;
}
