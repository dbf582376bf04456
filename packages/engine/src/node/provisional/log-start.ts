import { dirname, join } from 'node:path';
import { recordedFormat } from '@engram/cluster/internal/node';
import { EngramError } from '@engram/kernel';
import type { LogFileSystem } from '@engram/replication';

/** An earlier release would discard segments without renaming the file. */
const firstFormat = 5;

/**
 * An empty file beside the segments of provisional writes, whose name says from which entry on they are needed. It tells a lost
 * segment from a discarded one. A full disk still allows its rename.
 */
export class LogStart {
  readonly #files: LogFileSystem;
  readonly #directory: string;
  #lsn: number;
  #durableLsn: number | undefined;
  #recording: Promise<unknown> = Promise.resolve();

  constructor(files: LogFileSystem, directory: string, firstLsn: number) {
    this.#files = files;
    this.#directory = directory;
    this.#lsn = firstLsn;
  }

  /** @throws EngramError `store_damaged` if the log begins too late */
  async check(): Promise<void> {
    const needed = await this.#find();
    if (needed === undefined || needed >= this.#lsn) return;
    throw new EngramError(
      'store_damaged',
      `The log of provisional writes in ${this.#directory} lacks its segments with the entries ${needed} to ${this.#lsn - 1}.`,
      {
        hint: `No other node has the writes that waited there, so put them back if you can. To start without them, delete ${this.#pathOf(needed)}.`,
      },
    );
  }

  /** Must resolve before the entries below `lsn` are discarded. */
  record(lsn = this.#lsn): Promise<void> {
    this.#lsn = Math.max(this.#lsn, lsn);
    const recorded = this.#recording.then(() => this.#write(this.#lsn));
    this.#recording = recorded.catch(() => undefined);
    return recorded;
  }

  async settled(): Promise<void> {
    await this.#recording;
  }

  async #write(lsn: number): Promise<void> {
    if (lsn === this.#durableLsn) return;
    const [files, found] = [this.#files, await this.#find()];
    if (found === undefined) {
      if (((await recordedFormat(dirname(this.#directory), files)) ?? 1) < firstFormat) return;
      // Without room for the file, no older one is in the way of a discard. The next call tries again.
      const file = await files.create(this.#pathOf(lsn)).catch(() => undefined);
      if (!file) return;
      await file.close();
    } else if (found !== lsn) await files.rename(this.#pathOf(found), this.#pathOf(lsn));
    await files.syncDirectory(this.#directory);
    this.#durableLsn = lsn;
  }

  async #find(): Promise<number | undefined> {
    const names = await this.#files.list(this.#directory);
    return names.flatMap((name) => /^starts-at-(\d+)$/.exec(name)?.[1] ?? []).map(Number)[0];
  }

  #pathOf(lsn: number): string {
    return join(this.#directory, `starts-at-${lsn}`);
  }
}
