import { join } from 'node:path';
import {
  decodeSegmentHeader,
  LogRecovery,
  SEGMENT_HEADER_BYTES,
  type Lsn,
  type RecoveryOutcome,
} from '../core/index.js';
import { withFile, type LogFileSystem } from './file-system.js';
import { attempt, checksum, type LogDirectory } from './log-directory.js';
import { readRange } from './log-reader.js';

export interface RecoveredDirectory {
  readonly outcome: RecoveryOutcome;
  /** Empty if there is no segment, or damage before the newest. */
  readonly newestBytes: Uint8Array;
  /** The last entry of the segments that were skipped. */
  readonly unverifiedLsn: Lsn | undefined;
}

/**
 * Reads the segments one at a time and passes them to `LogRecovery`. Changes nothing.
 *
 * @param skipsApplied See `WalOptions`.
 */
export async function recoverDirectory(
  fileSystem: LogFileSystem,
  directory: string,
  { segments, cleanMark }: LogDirectory,
  knownDurableLsn: Lsn | undefined,
  skipsApplied = false,
): Promise<RecoveredDirectory> {
  const recovery = new LogRecovery(checksum, { cleanMark, knownDurableLsn });
  const pathOf = (at: number): string => join(directory, segments[at]!.file);
  let newestBytes: Uint8Array = new Uint8Array();
  let unverifiedLsn: Lsn | undefined;

  /** Whatever is unusual is left to `read`, which knows what it means. */
  const skip = async (at: number): Promise<boolean> => {
    if (!skipsApplied || fileSystem.sizeOf === undefined || at === segments.length - 1) return false;
    const next = decodeSegmentHeader(await headOf(fileSystem, pathOf(at + 1)), checksum);
    if (next.kind === 'invalid') return false;
    const [firstLsn, lastLsn] = [segments[at]!.lsn, next.header.precedingLsn];
    if (lastLsn < firstLsn || lastLsn > (knownDurableLsn ?? 0)) return false;
    const bytes = await attempt(`reading ${pathOf(at)}`, fileSystem.sizeOf(pathOf(at)));
    unverifiedLsn = lastLsn;
    recovery.unreadSegment(firstLsn, await headOf(fileSystem, pathOf(at)), lastLsn, bytes);
    return true;
  };
  // A function of its own: a variable of the loop would keep one segment in RAM while the next is read.
  const read = async (at: number): Promise<boolean> => {
    const bytes = await attempt(`reading ${pathOf(at)}`, fileSystem.readWhole(pathOf(at)));
    if (at === segments.length - 1) newestBytes = bytes;
    return recovery.segment(segments[at]!.lsn, bytes);
  };

  let at = 0;
  while (at < segments.length && (await skip(at))) at++;
  while (at < segments.length && (await read(at))) at++;
  return { outcome: recovery.finish(), newestBytes, unverifiedLsn };
}

async function headOf(fileSystem: LogFileSystem, path: string): Promise<Uint8Array> {
  const opened = await attempt(`opening ${path}`, fileSystem.openForReading(path));
  return withFile(opened, (file) => readRange(file, 0, SEGMENT_HEADER_BYTES, path));
}
