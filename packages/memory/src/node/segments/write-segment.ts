import type { Clock } from '@engram/kernel';
import { canAllocate } from '../../core/growable.js';
import type { GuardedTable, TableReader } from '../../core/table/guarded-table.js';
import type { ExpiryTimes } from '../expiry-times.js';
import type { SpaceState } from '../spaces/space-state.js';
import { writeFile, type FileJob, type FileWrite, type FileWriteHost } from './file-write.js';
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
  /** Undefined if the main thread is to write the file. */
  readonly startThread?: (job: FileJob, host: FileWriteHost) => FileWrite | undefined;
}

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

export interface Work {
  /** Once it is, the file is left incomplete. */
  readonly isCancelled: boolean;
  /** Must be called then. */
  onCancel?: () => void;
  readonly isAtRest: boolean;
  /** Hears whether the file has postings of memories that are gone. */
  hasRemains: boolean;
}

/**
 * Writes the index of a space as it is now. Changes of the table wait meanwhile, at first for its backlog, which a bulk load never
 * lets end. Returns undefined if it has lost the table by then, or is cancelled.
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
    const segment = { image: complete.image(), unsettled, embedded, expiryTimes };
    const written = await writeHeld(parts, { file, segment, isPassing: !work.isAtRest }, table, hold, work);
    return written && { ...written, file, edition: segmentEdition };
  } finally {
    table.leave(hold);
  }
}

function writeHeld(
  { files, clock, hasRoomFor, startThread }: SegmentWriterParts,
  job: FileJob,
  table: GuardedTable,
  hold: Hold,
  work: Work,
): FileWrite['written'] {
  const canCopy = (bytes: number): boolean => hasRoomFor(bytes) && canAllocate(bytes);
  const host = { clock, canCopy, onFree: () => table.leave(hold) };
  const write = startThread?.(job, host) ?? writeFile(files, job, host);
  let isInHurry = false;
  let lacksRoom = false;
  work.onCancel = () => write.cancel();
  hold.passTo({
    revoke: () => write.copyNow(),
    hurry(isAwaited) {
      if (isInHurry) return;
      // Without RAM for a copy, the disk has the time until somebody waits.
      lacksRoom ||= !isAwaited && !canCopy(write.restBytes);
      if (lacksRoom && !isAwaited) return;
      isInHurry = true;
      write.copySoon();
    },
  });
  return write.written;
}
