import { join } from 'node:path';
import { msBetween, type Instant } from '@engram/kernel';
import { CLEAN_SHUTDOWN_FILE, encodeCleanMark, type CleanShutdownMarker, type Lsn } from '../core/index.js';
import { createWhole, ignoreMissing, writeFully, type LogFile, type LogFileSystem } from './file-system.js';
import { checksum } from './log-directory.js';

const everyMs = 200;

/**
 * Records outside the segments how far the log is durable, so that a segment which is cut or deleted does not pass for the end of
 * the log. An outdated or torn marker only proves less, so an open log does not sync it, and no write of it must succeed.
 */
export class EndMarker {
  readonly #files: LogFileSystem;
  readonly #directory: string;
  readonly #path: string;
  #mark: CleanShutdownMarker;
  #writtenAt: Instant | undefined;
  #writing: Promise<void> = Promise.resolve();
  #isQueued = false;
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
    this.#mark = { logId: this.#mark.logId, nextLsn };
    if (this.#isQueued || (isBusy && this.#writtenAt !== undefined && msBetween(this.#writtenAt, now) < everyMs))
      return;
    [this.#writtenAt, this.#isQueued] = [now, true];
    this.#writing = this.#writing.then(() => this.#write()).catch(() => undefined);
  }

  /** @param mark The end of a log that has not failed. It is written durably. */
  async close(mark: CleanShutdownMarker | undefined): Promise<void> {
    await this.#writing;
    await this.#file?.close().catch(() => undefined);
    if (mark)
      await createWhole(this.#files, this.#directory, this.#path, encodeCleanMark(mark, checksum)).catch(
        () => undefined,
      );
  }

  async #write(): Promise<void> {
    this.#isQueued = false;
    this.#file ??=
      (await this.#files.openForWriting(this.#path).catch(ignoreMissing)) ?? (await this.#files.create(this.#path));
    await writeFully(this.#file, encodeCleanMark(this.#mark, checksum), 0);
  }
}
