/** The writing of one segment's file, on the thread that calls it. */
import type { Clock } from '@engram/kernel';
import { SegmentEncoder, type Segment } from './segment-codec.js';
import type { SegmentFiles } from './segment-files.js';
import type { SegmentFile } from './segment-records.js';

export interface FileJob {
  readonly file: number;
  readonly segment: Segment;
  /** As for `SegmentFiles.write`. */
  readonly isPassing: boolean;
}

export interface FileWriteHost {
  readonly clock: Pick<Clock, 'soon'>;
  /** Whether there is RAM for a copy of this size. Otherwise the file is given up. */
  canCopy(bytes: number): boolean;
  /** The table may change. Never called from within a call of the write, and perhaps more than once. */
  onFree(): void;
}

export type WrittenFile = Pick<SegmentFile, 'fileBytes' | 'checksum'>;

/** If the changes of the table cannot wait for the disk, the rest of it is copied in RAM. */
export interface FileWrite {
  /** At most so much of the table is still needed. */
  readonly restBytes: number;
  /** Undefined if it was cancelled. Nothing writes to the file afterwards. */
  readonly written: Promise<WrittenFile | undefined>;
  /** Frees the table without a long turn. */
  copySoon(): void;
  /** Returns when the table may change. */
  copyNow(): void;
  cancel(): void;
}

/** Copying this much takes about two milliseconds. */
const copiedPerTurnBytes = 4 * 2 ** 20;

export const noRoomForCopy = (): Error =>
  new Error('the space changes fast, and there is no RAM for a copy of its index');

/** @param onProgress Hears the `restBytes` after each chunk and each step of a copy. */
export function writeFile(
  files: Pick<SegmentFiles, 'write'>,
  { file, segment, isPassing }: FileJob,
  host: FileWriteHost,
  { piecesMax, onProgress }: { readonly piecesMax?: number; readonly onProgress?: (restBytes: number) => void } = {},
): FileWrite {
  const encoder = new SegmentEncoder(segment);
  let state: 'writing' | 'lost' | 'over' = 'writing';
  /** Returns whether the table is still needed. */
  const copy = (bytes: number): boolean => {
    if (state !== 'writing' || encoder.restBytes === 0) return false;
    try {
      if (host.canCopy(encoder.restBytes)) encoder.copyRest(Math.max(0, encoder.restBytes - bytes));
      else state = 'lost';
    } catch {
      state = 'lost';
    }
    onProgress?.(encoder.restBytes);
    return state === 'writing' && encoder.restBytes > 0;
  };
  const copyInTurns = (): void => (copy(copiedPerTurnBytes) ? host.clock.soon(copyInTurns) : host.onFree());
  const chunks = function* (): Iterable<Uint8Array> {
    for (const chunk of encoder.chunks(() => host.onFree(), piecesMax)) {
      if (state === 'over') return;
      if (state === 'lost') throw noRoomForCopy();
      onProgress?.(encoder.restBytes);
      yield chunk;
    }
  };
  const write = async (): Promise<WrittenFile | undefined> => {
    try {
      await files.write(file, encoder.bytes, chunks(), isPassing);
      return state === 'over' ? undefined : { fileBytes: encoder.bytes, checksum: encoder.checksum };
    } finally {
      state = 'over';
    }
  };
  return {
    get restBytes() {
      return encoder.restBytes;
    },
    written: write(),
    copySoon: () => host.clock.soon(copyInTurns),
    copyNow: () => void copy(Infinity),
    cancel: () => void (state = 'over'),
  };
}
