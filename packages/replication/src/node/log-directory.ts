import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { EngramError } from '@engram/kernel';
import { isError } from '@engram/kernel/internal/realms';
import {
  descriptorsHint,
  isDiskFull,
  isOutOfDescriptors,
  isOutOfMemory,
  lockFileName,
  outOfMemory,
} from '@engram/kernel/internal/node';
import type { Checksum, Lsn } from '../core/index.js';
import { CLEAN_SHUTDOWN_FILE, decodeCleanMark, type CleanShutdownMarker } from '../core/clean-shutdown-marker.js';
import { parseSegmentFileName } from '../core/lsn.js';
import type { LogDamage } from '../core/recovery.js';
import { ignoreMissing, TEMPORARY_SUFFIX, type LogFileSystem } from './file-system.js';

/** Exists while a salvage is in progress; see `salvage.ts`. */
export const SALVAGE_PLAN_FILE = 'salvage-plan.json';

/** Suffix of a segment that a salvage has written but not installed. Without a plan file such a segment is ignored. */
export const SALVAGED_SUFFIX = '.salvaged';

export const checksum: Checksum = (bytes, seed) => crc32(bytes, seed);

/** The content of a log directory. */
export interface LogDirectory {
  /** Oldest first. */
  readonly segments: readonly { readonly lsn: Lsn; readonly file: string }[];
  /** The marker of a clean shutdown, or undefined if it does not exist or is not valid. */
  readonly cleanMark: CleanShutdownMarker | undefined;
  readonly cleanMarkPresent: boolean;
  /** True if a salvage started and did not finish. */
  readonly salvageUnfinished: boolean;
  /** Unfinished files of the log, to be removed. */
  readonly temporaryFiles: readonly string[];
  /** Files that do not belong to the log. They are left as they are. */
  readonly unknownFiles: readonly string[];
}

/**
 * Lists the directory and sorts its files by kind. Changes nothing. Throws errors of the file system wrapped as
 * `log_failed`.
 */
export async function listLogDirectory(fileSystem: LogFileSystem, directory: string): Promise<LogDirectory> {
  const names = [...(await attempt(`listing ${directory}`, fileSystem.list(directory)))].sort();
  const segments: { lsn: Lsn; file: string }[] = [];
  const temporaryFiles: string[] = [];
  const unknownFiles: string[] = [];
  let cleanMark: CleanShutdownMarker | undefined;
  for (const file of names) {
    const segment = parseSegmentFileName(file);
    if (segment !== undefined) segments.push({ lsn: segment, file });
    else if (file === CLEAN_SHUTDOWN_FILE)
      cleanMark = decodeCleanMark(
        await attempt(`reading ${file}`, fileSystem.readWhole(join(directory, file))),
        checksum,
      );
    else if (isLeftover(file)) temporaryFiles.push(file);
    else if (file !== SALVAGE_PLAN_FILE && !file.startsWith('damaged-') && !file.startsWith(lockFileName))
      unknownFiles.push(file);
  }
  return {
    segments,
    cleanMark,
    cleanMarkPresent: names.includes(CLEAN_SHUTDOWN_FILE),
    salvageUnfinished: names.includes(SALVAGE_PLAN_FILE),
    temporaryFiles: temporaryFiles,
    unknownFiles: unknownFiles,
  };
}

/** Takes the lock, before anything is read that a writer could change. Undefined if the file system has no locks. */
export function lockLog(fileSystem: LogFileSystem, directory: string): Promise<() => Promise<void>> | undefined {
  return fileSystem.lock && attempt(`locking ${directory}`, fileSystem.lock(directory));
}

export async function removeLeftovers(
  fileSystem: LogFileSystem,
  directory: string,
  listed: LogDirectory,
): Promise<void> {
  for (const file of listed.temporaryFiles) await fileSystem.remove(join(directory, file)).catch(ignoreMissing);
  if (listed.temporaryFiles.length > 0) await fileSystem.syncDirectory(directory);
}

/** Returns the error for a damaged log: the location, the affected entries, and the command that salvages the log. */
export function damagedError(directory: string, damage: LogDamage): EngramError {
  const file = join(directory, damage.file);
  const upTo = damage.lastLsn === undefined ? 'onwards' : `to ${damage.lastLsn}`;
  return new EngramError(
    'log_damaged',
    `${file} is damaged at byte ${damage.offset}: ${damage.reason}. Entries from ${damage.firstLsn} ${upTo} cannot be read there.`,
    {
      hint: SALVAGE_HINT,
      details: { ...damage, file, directory },
    },
  );
}

const SALVAGE_HINT =
  'Nothing was changed. If this node belongs to a cluster, give it an empty data directory: the others have its data. Otherwise restore the file from a copy, or salvage the log, with `salvageLog(directory)` in a program or `engram wal-salvage --data-dir <dir>` for a server. That keeps every entry that can be read, moves the damaged files aside, and lists what is lost.';

/** Awaits `work`. Wraps an error of the file system in an EngramError with a code and the failed operation. */
export async function attempt<Result>(doing: string, work: Promise<Result>): Promise<Result> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof EngramError) throw error;
    if (isOutOfMemory(error)) throw outOfMemory(doing, error);
    const message = isError(error) ? error.message : String(error);
    if (isOutOfDescriptors(error))
      throw new EngramError('overloaded', `${doing} failed: ${message}`, { cause: error, hint: descriptorsHint });
    throw new EngramError(codeFor(error), `${doing} failed: ${message}`, { cause: error });
  }
}

function codeFor(error: unknown): 'disk_full' | 'log_failed' {
  return isDiskFull(error) ? 'disk_full' : 'log_failed';
}

function isLeftover(file: string): boolean {
  const name = [TEMPORARY_SUFFIX, SALVAGED_SUFFIX]
    .filter((suffix) => file.endsWith(suffix))
    .map((suffix) => file.slice(0, -suffix.length))[0];
  return (
    name !== undefined &&
    (name === CLEAN_SHUTDOWN_FILE || name === SALVAGE_PLAN_FILE || parseSegmentFileName(name) !== undefined)
  );
}
