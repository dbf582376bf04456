import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { checkOptions, describeValue } from '@engram/kernel/internal/core';
import { guardedFiles, guardOfLock, signalOf, systemRandom } from '@engram/kernel/internal/node';
import { internalOption } from '@engram/kernel/internal/options';
import { lsn, type Lsn, type SalvageLoss } from '../core/index.js';
import { CLEAN_SHUTDOWN_FILE } from '../core/clean-shutdown-marker.js';
import { decodeSegmentHeader, SEGMENT_HEADER_BYTES } from '../core/segment-header.js';
import { LogSalvage } from '../core/salvage.js';
import { createWhole, ignoreMissing, nodeFileSystem, withFile, writeFully, type LogFileSystem } from './file-system.js';
import {
  attempt,
  checksum,
  damagedError,
  listLogDirectory,
  lockLog,
  SALVAGE_PLAN_FILE,
  SALVAGED_SUFFIX,
  type LogDirectory,
} from './log-directory.js';
import { recoverDirectory } from './recover-directory.js';
import { drawLogId } from './open-log.js';

/** Options of `salvageLog`. */
export interface SalvageOptions {
  /** Report what would be done and change nothing. @default false */
  readonly dryRun?: boolean;
  /** As for `openWriteAheadLog`. No position up to this one is reused. @default 0 */
  readonly knownDurableLsn?: number;
  /** Aborts the salvage, unless it has begun to replace the files. The log is then unchanged. */
  readonly signal?: AbortSignal | undefined;
  /** @default the machine's */
  readonly fileSystem?: LogFileSystem;
}

/** The result of a salvage: kept entries, lost entries, and the location of the damaged files. */
export interface SalvageReport {
  /** False if the log can be opened as it is. Nothing was changed then. */
  readonly needed: boolean;
  readonly dryRun: boolean;
  /** True if an interrupted salvage was finished first. The report includes its losses. */
  readonly resumed: boolean;
  readonly entriesKept: number;
  /** The unreadable bytes by file and offset, with the positions lost there. */
  readonly losses: readonly SalvageLoss[];
  /** The directory with the damaged files, which are unchanged. */
  readonly damagedDirectory?: string;
  readonly moved: readonly string[];
  readonly written: readonly string[];
}

/** The file operations of a salvage. They are only renames, so an interrupted salvage can execute the plan again. */
interface SalvagePlan {
  readonly damagedDirectory: string;
  readonly move: readonly string[];
  readonly install: readonly string[];
}

type LogFiles = Pick<LogDirectory, 'segments' | 'cleanMark'>;

/**
 * Repairs a damaged log. It keeps every entry that can be read, moves the damaged files to `damaged-<n>` in the log
 * directory, deletes nothing, and reports every loss. Afterwards the log can be opened and reports the gaps. A log
 * that is open is refused as `data_directory_locked`. An interrupted salvage continues on the next call. Until then the log cannot be
 * opened.
 */
export async function salvageLog(directory: string, options: SalvageOptions = {}): Promise<SalvageReport> {
  if (typeof directory !== 'string' || directory === '')
    throw new EngramError(
      'invalid_argument',
      `salvageLog takes the directory of a log, not ${describeValue(directory)}`,
    );
  checkOptions<SalvageOptions>('salvageLog', options, {
    dryRun: true,
    knownDurableLsn: true,
    signal: true,
    fileSystem: internalOption,
  });
  const { dryRun = false, fileSystem = nodeFileSystem } = options;
  const known = lsn(options.knownDurableLsn ?? 0);
  const signal = signalOf(options);
  const unlock = dryRun ? undefined : await lockLog(fileSystem, directory);
  try {
    return await salvageLocked(guardedFiles(fileSystem, guardOfLock(unlock)), directory, known, dryRun, signal);
  } finally {
    await unlock?.();
  }
}

async function salvageLocked(
  fileSystem: LogFileSystem,
  directory: string,
  known: Lsn,
  dryRun: boolean,
  signal?: AbortSignal,
): Promise<SalvageReport> {
  const listed = await listLogDirectory(fileSystem, directory);
  if (listed.salvageUnfinished) {
    if (dryRun)
      throw new EngramError(
        'log_damaged',
        `a salvage of ${directory} began and did not finish; a dry run cannot tell what it will leave`,
        { hint: 'Run the salvage without dry run: it resumes where it stopped.' },
      );
    return resume(fileSystem, directory, known);
  }
  const { outcome: found } = await recoverDirectory(fileSystem, directory, listed, known);
  signal?.throwIfAborted();
  if (found.kind === 'recovered')
    return { needed: false, dryRun, resumed: false, entriesKept: found.entries, losses: [], moved: [], written: [] };

  const salvage = await beginSalvage(fileSystem, directory, listed, known);
  const move: string[] = [];
  const install: string[] = [];
  const stage = async (file: string, bytes: Uint8Array): Promise<void> => {
    install.push(file);
    if (!dryRun)
      await attempt(`writing ${file}`, createStaged(fileSystem, join(directory, `${file}${SALVAGED_SUFFIX}`), bytes));
  };
  for (const segment of listed.segments) {
    signal?.throwIfAborted();
    const path = join(directory, segment.file);
    const replacement = salvage.segment(segment.lsn, await attempt(`reading ${path}`, fileSystem.readWhole(path)));
    if (replacement === undefined) continue;
    move.push(segment.file);
    for (const { file, bytes } of replacement) await stage(file, bytes);
  }
  const last = salvage.finish();
  if (last) await stage(last.file, last.bytes);
  // The clean shutdown marker describes the old log, so it is moved too.
  if (listed.cleanMarkPresent) move.push(CLEAN_SHUTDOWN_FILE);

  const damagedDirectory = await unusedName(fileSystem, directory);
  if (!dryRun) {
    await attempt(`syncing ${directory}`, fileSystem.syncDirectory(directory));
    const plan: SalvagePlan = { damagedDirectory, move, install };
    await attempt(
      'writing the salvage plan',
      createWhole(fileSystem, directory, join(directory, SALVAGE_PLAN_FILE), Buffer.from(JSON.stringify(plan))),
    );
    await carryOut(fileSystem, directory, plan);
    const salvaged = await listLogDirectory(fileSystem, directory);
    const { outcome: check } = await recoverDirectory(fileSystem, directory, salvaged, known);
    if (check.kind === 'damaged') throw damagedError(directory, check.damage);
  }
  const { entriesKept, losses } = salvage;
  return {
    needed: true,
    dryRun,
    resumed: false,
    entriesKept,
    losses,
    damagedDirectory: join(directory, damagedDirectory),
    moved: move,
    written: install,
  };
}

async function beginSalvage(
  fileSystem: LogFileSystem,
  directory: string,
  listed: LogFiles,
  known: Lsn,
): Promise<LogSalvage> {
  return new LogSalvage(checksum, await commonLogId(fileSystem, directory, listed), drawLogId(systemRandom()), {
    cleanMark: listed.cleanMark,
    knownDurableLsn: known,
  });
}

/** Finishes an interrupted salvage. Damage since then takes a further one, whose files the report then names. */
async function resume(fileSystem: LogFileSystem, directory: string, known: Lsn): Promise<SalvageReport> {
  const plan = await readPlan(fileSystem, directory);
  await carryOut(fileSystem, directory, plan);
  const losses = await lossesOf(fileSystem, directory, plan, known);
  const reported = new Set(losses.map((loss) => JSON.stringify(loss)));
  const further = await salvageLocked(fileSystem, directory, known, false);
  return {
    ...further,
    needed: true,
    resumed: true,
    losses: [...losses, ...further.losses.filter((loss) => !reported.has(JSON.stringify(loss)))],
    ...(!further.needed && {
      damagedDirectory: join(directory, plan.damagedDirectory),
      moved: plan.move,
      written: plan.install,
    }),
  };
}

/** Reads the log as it was before the plan was carried out, because a plan does not record the losses. */
async function lossesOf(
  fileSystem: LogFileSystem,
  directory: string,
  plan: SalvagePlan,
  known: Lsn,
): Promise<readonly SalvageLoss[]> {
  const present = await listLogDirectory(fileSystem, directory);
  const moved = await listLogDirectory(fileSystem, join(directory, plan.damagedDirectory));
  const segments = [
    ...present.segments.filter(({ file }) => !plan.install.includes(file)),
    ...moved.segments.map((segment) => ({ ...segment, file: join(plan.damagedDirectory, segment.file) })),
  ].sort((a, b) => a.lsn - b.lsn);
  const salvage = await beginSalvage(fileSystem, directory, { ...moved, segments }, known);
  for (const segment of segments) {
    const path = join(directory, segment.file);
    salvage.segment(segment.lsn, await attempt(`reading ${path}`, fileSystem.readWhole(path)));
  }
  salvage.finish();
  return salvage.losses;
}

/**
 * Executes the plan. Each step first checks whether it was already done, because a new file may have the name of a
 * moved one.
 */
async function carryOut(fileSystem: LogFileSystem, directory: string, plan: SalvagePlan): Promise<void> {
  const aside = join(directory, plan.damagedDirectory);
  await attempt(`creating ${aside}`, fileSystem.makeDirectory(aside));
  const movedBefore = await attempt(`listing ${aside}`, fileSystem.list(aside));
  for (const file of plan.move) {
    if (!movedBefore.includes(file))
      await attempt(`moving ${file} aside`, fileSystem.rename(join(directory, file), join(aside, file)));
  }
  await attempt(`syncing ${aside}`, fileSystem.syncDirectory(aside));
  await attempt(`syncing ${directory}`, fileSystem.syncDirectory(directory));
  for (const file of plan.install) {
    await attempt(
      `installing ${file}`,
      fileSystem.rename(join(directory, `${file}${SALVAGED_SUFFIX}`), join(directory, file)).catch(ignoreMissing),
    );
  }
  await attempt(`syncing ${directory}`, fileSystem.syncDirectory(directory));
  await attempt('removing the salvage plan', fileSystem.remove(join(directory, SALVAGE_PLAN_FILE)));
  await attempt(`syncing ${directory}`, fileSystem.syncDirectory(directory));
}

async function readPlan(fileSystem: LogFileSystem, directory: string): Promise<SalvagePlan> {
  const path = join(directory, SALVAGE_PLAN_FILE);
  const bytes = await attempt(`reading ${path}`, fileSystem.readWhole(path));
  try {
    return JSON.parse(Buffer.from(bytes).toString('utf8')) as SalvagePlan;
  } catch (error) {
    throw new EngramError('log_damaged', `${path} cannot be read`, {
      cause: error,
      hint: 'Restore the directory from a copy, or move the files it was to move by hand.',
    });
  }
}

async function createStaged(fileSystem: LogFileSystem, path: string, bytes: Uint8Array): Promise<void> {
  await fileSystem.remove(path).catch(ignoreMissing);
  await withFile(await fileSystem.create(path), async (file) => {
    await writeFully(file, bytes, 0);
    await file.dataSync();
  });
}

/** Returns the log id of most valid headers, so that a stray segment of another log does not decide. */
async function commonLogId(
  fileSystem: LogFileSystem,
  directory: string,
  listed: LogFiles,
): Promise<bigint | undefined> {
  const votes = new Map<bigint, number>();
  for (const { file } of listed.segments) {
    const head = new Uint8Array(SEGMENT_HEADER_BYTES);
    const path = join(directory, file);
    const length = await attempt(
      `reading ${path}`,
      fileSystem.openForReading(path).then((open) => withFile(open, () => open.read(head, 0))),
    );
    const decoded = decodeSegmentHeader(head.subarray(0, length), checksum);
    if (decoded.kind === 'header') votes.set(decoded.header.logId, (votes.get(decoded.header.logId) ?? 0) + 1);
  }
  return [...votes].sort(([, a], [, b]) => b - a)[0]?.[0] ?? listed.cleanMark?.logId;
}

async function unusedName(fileSystem: LogFileSystem, directory: string): Promise<string> {
  const names = await attempt(`listing ${directory}`, fileSystem.list(directory));
  let number = 1;
  while (names.includes(`damaged-${number}`)) number++;
  return `damaged-${number}`;
}
