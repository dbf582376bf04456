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
  /** As in `IndexingPace`. */
  until(isOver: () => boolean): Promise<void> | undefined;
}

/** Copying this much takes about two milliseconds. */
const copiedPerTurnBytes = 4 * 2 ** 20;

/** One hold of a table, from the wait for its backlog to the end of its file. */
class Hold implements TableReader {
  isRevoked = false;
  #writer: Required<TableReader> | undefined;
  /** The `isAwaited` of a hurry that came before the writer. */
  #urge: boolean | undefined;

  revoke(): void {
    this.isRevoked = true;
    this.#writer?.revoke();
  }

  hurry(isAwaited: boolean): void {
    this.#urge ||= isAwaited;
    this.#writer?.hurry(isAwaited);
  }

  passTo(writer: Required<TableReader>): void {
    this.#writer = writer;
    if (this.#urge !== undefined) writer.hurry(this.#urge);
  }
}

interface Work {
  /** Once it is, the file is left incomplete. */
  readonly isCancelled: boolean;
  readonly isAtRest: boolean;
  /** Hears whether the file has postings of memories that are gone. */
  hasRemains: boolean;
}

/**
 * Writes the index of a space as it is now. Changes of the table wait meanwhile, at first for its backlog, which a bulk load never
 * lets end. Returns undefined if it has lost the table by then.
 */
export async function writeSegment(
  parts: SegmentWriterParts,
  file: number,
  { space, held, embedded }: SpaceState,
  table: GuardedTable,
  work: Work,
): Promise<SegmentFile | undefined> {
  const complete = table.forReading();
  const unsettled = [...(held ?? [])].filter(([, { shown, stored }]) => shown !== stored).map(([id]) => id);
  const hold = new Hold();
  table.enter(hold);
  try {
    if (!table.isReleased && complete.isBehind) {
      const isLost = (): boolean => hold.isRevoked || table.isReleased || work.isCancelled;
      complete.readTextsInTurns();
      await parts.until(() => isLost() || !complete.isBehind);
      if (isLost()) return undefined;
    }
    if (!table.isReleased) complete.readTexts();
    if (table.isReleased) throw new Error('there is no RAM for its index, or that was lost with a thread');
    work.hasRemains ||= complete.postings.marks.size > 0;
    const expiryTimes = parts.expiryTimes.of(space);
    const encoder = new SegmentEncoder({ image: complete.image(), unsettled, embedded, expiryTimes });
    return await writeHeld(parts, file, encoder, table, hold, work);
  } finally {
    table.leave(hold);
  }
}

/** If the changes of the table cannot wait for the disk, the rest of it is copied in RAM. */
async function writeHeld(
  { files, clock, hasRoomFor }: SegmentWriterParts,
  file: number,
  encoder: SegmentEncoder,
  table: GuardedTable,
  hold: Hold,
  work: Work,
): Promise<SegmentFile> {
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
  const copyInTurns = (): void => (copy(copiedPerTurnBytes) ? clock.soon(copyInTurns) : table.leave(hold));
  let isInHurry = false;
  let lacksRoom = false;
  hold.passTo({
    revoke: () => void copy(Infinity),
    hurry(isAwaited) {
      if (isInHurry) return;
      // Without RAM for a copy, the disk has the time until somebody waits.
      lacksRoom ||= !isAwaited && !canCopy();
      if (lacksRoom && !isAwaited) return;
      isInHurry = true;
      clock.soon(copyInTurns);
    },
  });
  const chunks = function* (): Iterable<Uint8Array> {
    for (const chunk of encoder.chunks(() => table.leave(hold))) {
      if (work.isCancelled) return;
      if (isLost) throw new Error('the space changes fast, and there is no RAM for a copy of its index');
      yield chunk;
    }
  };
  try {
    await files.write(file, encoder.bytes, chunks(), !work.isAtRest);
  } finally {
    isLost = true;
  }
  return { file, fileBytes: encoder.bytes, checksum: encoder.checksum, edition: segmentEdition };
}
