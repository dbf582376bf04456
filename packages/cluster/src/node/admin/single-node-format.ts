import { EngramError } from '@engram/kernel';
import type { LogFileSystem } from '@engram/replication';
import { formatInMap, newestFormat, readableFormats } from '../../core/cluster-formats.js';
import { recordedFormat, recordFormat, type DataDirectory } from '../storage/data-directory.js';

/** The outcome of finalizing an upgrade. */
export interface FinalizedFormat {
  readonly changed: boolean;
  /** The format that may be written from now on. */
  readonly format: number;
}

const newest = newestFormat(readableFormats);

/** The format that a node without a cluster may write: the one that its data directory names. */
export class SingleNodeFormat {
  readonly #directory: DataDirectory;
  readonly #files: LogFileSystem | undefined;
  #format: number;
  #recording: Promise<void> | undefined;

  /** A new directory begins in the newest format, because there is no release to go back to. */
  static async open(directory: DataDirectory, isEmpty: boolean, files?: LogFileSystem): Promise<SingleNodeFormat> {
    const recorded = await recordedFormat(directory.path, files);
    const format = new SingleNodeFormat(directory, recorded ?? 1, files);
    if (isEmpty && (directory.isNew ?? recorded === undefined)) await format.finalize();
    return format;
  }

  private constructor(directory: DataDirectory, format: number, files: LogFileSystem | undefined) {
    this.#directory = directory;
    this.#format = format;
    this.#files = files;
  }

  mayWrite(format: number): boolean {
    return format <= this.#format;
  }

  /** Raises the format to the newest of this release. @throws EngramError `unavailable` if it cannot be recorded */
  async finalize(): Promise<FinalizedFormat> {
    const changed = this.#format < newest;
    if (changed) await (this.#recording ??= this.#record().finally(() => (this.#recording = undefined)));
    return { changed, format: this.#format };
  }

  async #record(): Promise<void> {
    const { path, nodeId } = this.#directory;
    await recordFormat(path, nodeId, formatInMap(newest, readableFormats), this.#files).catch((cause: Error) => {
      throw new EngramError('unavailable', `Format ${newest} cannot be recorded in ${path}: ${cause.message}`, {
        hint: 'Check that the disk has room and can be written, then try again.',
        cause,
      });
    });
    this.#format = newest;
  }
}
