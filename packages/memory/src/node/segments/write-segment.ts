import type { Clock } from '@engram/kernel';
import { canAllocate } from '../../core/growable.js';
import type { GuardedTable, TableReader } from '../../core/table/guarded-table.js';
import type { ExpiryTimes } from '../expiry-times.js';
import type { SpaceState } from '../spaces/space-state.js';
import { SegmentEncoder } from './segment-codec.js';
import { segmentEdition } from './segment-edition.js';
import type { SegmentFiles } from './segment-files.js';
import type { SegmentFile } from './segment-records.js';

export interface SegmentWriterParts {
  readonly files: SegmentFiles;
  readonly clock: Clock;
  readonly expiryTimes: ExpiryTimes;
  /** Whether there is RAM for a copy of this size. */
  hasRoomFor(bytes: number): boolean;
}

/** Copying this much takes about two milliseconds. */
const copiedPerTurnBytes = 4 * 2 ** 20;

/**
 * Writes the index of a space as it is now. Changes of the table wait meanwhile. If they cannot wait for the disk, the rest of the
 * table is copied in RAM.
 *
 * @param work Once it is cancelled, the file is left incomplete. Hears whether the file has postings of memories that are gone.
 */
export async function writeSegment(
  { files, clock, expiryTimes, hasRoomFor }: SegmentWriterParts,
  file: number,
  { space, held, embedded }: SpaceState,
  table: GuardedTable,
  work: { readonly isCancelled: boolean; readonly isAtRest: boolean; hasRemains: boolean },
): Promise<SegmentFile> {
  const complete = table.forReading();
  if (!table.isReleased) complete.readTexts();
  if (table.isReleased) throw new Error('there is no RAM for its index, or that was lost with a thread');
  work.hasRemains ||= complete.postings.marks.size > 0;
  const encoder = new SegmentEncoder({
    image: complete.image(),
    unsettled: [...(held ?? [])].filter(([, { shown, stored }]) => shown !== stored).map(([id]) => id),
    embedded,
    expiryTimes: expiryTimes.of(space),
  });
  let isLost = false;
  const canCopy = (): boolean => hasRoomFor(encoder.restBytes) && canAllocate(encoder.restBytes);
  /** Returns whether the table is still needed. */
  const copy = (bytes: number): boolean => {
    if (isLost || encoder.restBytes === 0) return false;
    try {
      isLost = work.isCancelled || !canCopy();
      if (!isLost) encoder.copyRest(Math.max(0, encoder.restBytes - bytes));
    } catch {
      isLost = true;
    }
    return !isLost && encoder.restBytes > 0;
  };
  const copyInTurns = (): void => (copy(copiedPerTurnBytes) ? clock.soon(copyInTurns) : table.leave(reader));
  let isInHurry = false;
  let lacksRoom = false;
  const reader: TableReader = {
    revoke: () => void copy(Infinity),
    hurry(isAwaited) {
      if (isInHurry) return;
      // Without RAM for a copy, the disk has the time until somebody waits.
      lacksRoom ||= !isAwaited && !canCopy();
      if (lacksRoom && !isAwaited) return;
      isInHurry = true;
      clock.soon(copyInTurns);
    },
  };
  const chunks = function* (): Iterable<Uint8Array> {
    for (const chunk of encoder.chunks(() => table.leave(reader))) {
      if (work.isCancelled) return;
      if (isLost) throw new Error('the space changes fast, and there is no RAM for a copy of its index');
      yield chunk;
    }
  };
  table.enter(reader);
  try {
    await files.write(file, encoder.bytes, chunks(), !work.isAtRest);
  } finally {
    isLost = true;
    table.leave(reader);
  }
  return { file, fileBytes: encoder.bytes, checksum: encoder.checksum, edition: segmentEdition };
}
