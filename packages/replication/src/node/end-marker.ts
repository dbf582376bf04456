import { join } from 'node:path';
import { msBetween, type Instant } from '@engram/kernel';
import { isOutOfDescriptors } from '@engram/kernel/internal/node';
import { lsn, type Lsn } from '../core/index.js';
import { CLEAN_SHUTDOWN_FILE, encodeCleanMark, type CleanShutdownMarker } from '../core/clean-shutdown-marker.js';
import { createWhole, ignoreMissing, withFile, writeFully, type LogFile, type LogFileSystem } from './file-system.js';
import { checksum } from './log-directory.js';

const everyMs = 200;

/**
 * Records outside the segments how far the log is durable, so that a segment which is cut or deleted does not pass for the end of
 * the log. An outdated or torn marker only proves less, so an open log syncs it only when the reserved space changes.
 */
export class EndMarker {
  readonly #files: LogFileSystem;
  readonly #directory: string;
  readonly #path: string;
  #mark: CleanShutdownMarker;
  #writtenAt: Instant | undefined;
  #writing: Promise<void> = Promise.resolve();
  #isQueued = false;
  #isNameDurable = false;
  #file: LogFile | undefined;

  constructor(files: LogFileSystem, directory: string, { logId, nextLsn }: CleanShutdownMarker) {
    this.#files = files;
    this.#directory = directory;
    this.#path = join(directory, CLEAN_SHUTDOWN_FILE);
    this.#mark = { logId, nextLsn };
  }

  /** Called after each sync. One without new entries is that of a sync marker, after which the log may stay idle. */
  synced(nextLsn: Lsn, now: Instant): void {
    const isBusy = nextLsn > this.#mark.nextLsn;
    this.#mark = { ...this.#mark, nextLsn };
    if (this.#isQueued || (isBusy && this.#writtenAt !== undefined && msBetween(this.#writtenAt, now) < everyMs))
      return;
    [this.#writtenAt, this.#isQueued] = [now, true];
    this.#writing = this.#writing.then(() => this.#write()).catch(() => undefined);
  }

  /** While this is true, the newest segment must not be truncated. */
  get hasReservedSpace(): boolean {
    return this.#mark.reservedBytes !== undefined;
  }

  /** Called when the newest segment has grown durably, before the group that made it grow is acknowledged. Never rejects. */
  reserve(segment: Lsn, reservedBytes: number): Promise<void> {
    const { logId, nextLsn } = this.#mark;
    this.#mark = { logId, nextLsn: lsn(Math.max(nextLsn, segment + 1)), reservedBytes };
    this.#writing = this.#writing.then(() => this.#writeDurably()).catch(() => undefined);
    return this.#writing;
  }

  async release(): Promise<void> {
    if (!this.hasReservedSpace) return;
    await this.#closeFile();
    const { logId, nextLsn } = this.#mark;
    await releaseSpace(this.#files, this.#directory, { logId, nextLsn });
    this.#mark = { logId, nextLsn };
  }

  /** @param mark The end of a log that has not failed. It is written durably. */
  async close(mark: CleanShutdownMarker | undefined): Promise<void> {
    await this.#closeFile();
    if (mark)
      await createWhole(this.#files, this.#directory, this.#path, encodeCleanMark(mark, checksum)).then(
        () => (this.#mark = mark),
        () => undefined,
      );
  }

  async #closeFile(): Promise<void> {
    await this.#writing;
    await this.#file?.close().catch(() => undefined);
    [this.#file, this.#isNameDurable] = [undefined, false];
  }

  async #writeDurably(): Promise<void> {
    await this.#write();
    await Promise.all([this.#file!.dataSync(), this.#isNameDurable || this.#files.syncDirectory(this.#directory)]);
    this.#isNameDurable = true;
  }

  async #write(): Promise<void> {
    this.#isQueued = false;
    this.#file ??=
      (await this.#files.openForWriting(this.#path).catch(ignoreMissing)) ?? (await this.#files.create(this.#path));
    await writeFully(this.#file, encodeCleanMark(this.#mark, checksum), 0);
  }
}

/** Replaces a marker durably by one without reserved space, so that the newest segment may be truncated. */
export async function releaseSpace(files: LogFileSystem, directory: string, mark: CleanShutdownMarker): Promise<void> {
  const path = join(directory, CLEAN_SHUTDOWN_FILE);
  try {
    await withFile(await files.openForWriting(path), async (file) => {
      await writeFully(file, encodeCleanMark(mark, checksum), 0);
      await file.dataSync();
    });
  } catch (error) {
    if (isOutOfDescriptors(error)) throw error;
    // A full disk may refuse even to overwrite.
    await files.remove(path).catch(ignoreMissing);
    await files.syncDirectory(directory);
  }
}
