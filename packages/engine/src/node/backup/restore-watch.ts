import { join } from 'node:path';
import { readText, type ClusterDriver } from '@engram/cluster/node';
import type { LogFileSystem } from '@engram/replication';

/** Where the state of a restore is kept: a value in the map of a cluster, or a file of a node that runs alone. */
export const restoreRecordNames = { value: 'engram-restore', file: 'restore.json' } as const;

type MapReader = Pick<ClusterDriver, 'execute' | 'map'>;

/** Tells a node whether a restore has begun and not ended. Its store then holds a state of the past, or half of one. */
export class RestoreWatch {
  readonly #file: string;
  readonly #files: LogFileSystem | undefined;
  #driver: MapReader | undefined;
  #hasReadMap = false;

  constructor(dataDirectory: string, files: LogFileSystem | undefined) {
    this.#file = join(dataDirectory, restoreRecordNames.file);
    this.#files = files;
  }

  /** Asks the map of the cluster from now on. */
  join(driver: MapReader): void {
    this.#driver = driver;
  }

  /**
   * For a node that has data. A restore begins only in an empty cluster, and a primary takes its operations only once its own map
   * shows it. So one read of the agreed map is enough.
   *
   * @throws EngramError `unavailable` without a majority
   */
  async isRestoring(): Promise<boolean> {
    const driver = this.#driver;
    if (driver === undefined) return isUnfinished(await readText(this.#file, this.#files));
    if (!this.#hasReadMap) await driver.execute({ kind: 'read-map' });
    this.#hasReadMap = true;
    return isUnfinished(driver.map()?.values?.[restoreRecordNames.value]);
  }
}

function isUnfinished(record: string | undefined): boolean {
  return record !== undefined && !(JSON.parse(record) as { readonly isDone: boolean }).isDone;
}
