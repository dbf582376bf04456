/** Which restore a cluster is in, or has behind it. All nodes see the same. */
import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { readText, writeDurably, type ClusterDriver } from '@engram/cluster/node';

/** A restore that has begun. */
export interface RestoreState {
  /** The id of the backup. */
  readonly backup: string;
  /** The moment to which the archive of the log is restored on top. Absent without one. */
  readonly to?: string;
  /** Number of parts that are restored completely. */
  readonly partsDone: number;
  readonly isDone: boolean;
}

/** Keeps the state of the restore. */
export interface RestoreRecord {
  read(): Promise<RestoreState | undefined>;
  /** @throws EngramError `precondition_failed` if somebody else has changed it since `before` was read */
  change(before: RestoreState | undefined, after: RestoreState): Promise<void>;
}

/** The name of the value in the map of the cluster. */
const valueName = 'engram-restore';

/** In a cluster, a majority agrees on the state. */
export function agreedRecord(driver: Pick<ClusterDriver, 'execute' | 'map'>): RestoreRecord {
  return {
    async read() {
      await driver.execute({ kind: 'read-map' });
      const text = driver.map()?.values?.[valueName];
      return text === undefined ? undefined : (JSON.parse(text) as RestoreState);
    },
    async change(before, after) {
      await driver.execute({
        kind: 'set-value',
        name: valueName,
        expected: before && JSON.stringify(before),
        value: JSON.stringify(after),
      });
    },
  };
}

/** A node that runs alone keeps it in its data directory. */
export function recordOfNode(dataDirectory: string): RestoreRecord {
  const file = join(dataDirectory, 'restore.json');
  const read = async (): Promise<RestoreState | undefined> => {
    const text = await readText(file);
    return text === undefined ? undefined : (JSON.parse(text) as RestoreState);
  };
  return {
    read,
    async change(before, after) {
      if (JSON.stringify(await read()) !== JSON.stringify(before))
        throw new EngramError('precondition_failed', 'Another restore has begun.');
      await writeDurably(file, JSON.stringify(after));
    },
  };
}
