/** Which restore a cluster is in, or has behind it. All nodes see the same. */
import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { filesOfDirectory, readText, writeDurably, type ClusterDriver } from '@engram/cluster/internal/node';
import { restoreRecordNames, type NodeHost } from '@engram/engine/internal/open-node';

/** A restore that has begun. */
export interface RestoreState {
  /** The id of the backup. */
  readonly backup: string;
  /** The moment to which the archive of the log is restored on top. Absent without one. */
  readonly to?: string;
  /** Number of parts that are restored completely. */
  readonly partsDone: number;
  /** Whether all parts are restored. From then on, policies can be changed. */
  readonly isWritten?: boolean;
  readonly isDone: boolean;
}

/** Keeps the state of the restore. */
export interface RestoreRecord {
  read(): Promise<RestoreState | undefined>;
  /** @throws EngramError `precondition_failed` if somebody else has changed it since `before` was read */
  change(before: RestoreState | undefined, after: RestoreState): Promise<void>;
}

/** In a cluster, a majority agrees on the state. */
export function agreedRecord(driver: Pick<ClusterDriver, 'execute' | 'map'>): RestoreRecord {
  return {
    async read() {
      await driver.execute({ kind: 'read-map' });
      return knownState(driver);
    },
    async change(before, after) {
      await driver.execute({
        kind: 'set-value',
        name: restoreRecordNames.value,
        expected: before && JSON.stringify(before),
        value: JSON.stringify(after),
      });
    },
  };
}

/** The state as the map of this node has it, which may be behind. */
export function knownState(driver: Pick<ClusterDriver, 'map'>): RestoreState | undefined {
  const text = driver.map()?.values?.[restoreRecordNames.value];
  return text === undefined ? undefined : (JSON.parse(text) as RestoreState);
}

/** A node that runs alone keeps it in its data directory. */
export function recordOfNode(
  dataDirectory: string,
  files: NodeHost['files'] = filesOfDirectory(dataDirectory),
  onChange?: () => Promise<void>,
): RestoreRecord {
  const file = join(dataDirectory, restoreRecordNames.file);
  const read = async (): Promise<RestoreState | undefined> => {
    const text = await readText(file, files);
    return text === undefined ? undefined : (JSON.parse(text) as RestoreState);
  };
  // Two overlapping changes would both pass the comparison.
  let latest: Promise<unknown> = Promise.resolve();
  return {
    read,
    change(before, after) {
      const changed = latest.then(async () => {
        if (JSON.stringify(await read()) !== JSON.stringify(before))
          throw new EngramError('precondition_failed', 'Another restore has begun.');
        await writeDurably(file, JSON.stringify(after), files);
        await onChange?.();
      });
      latest = changed.catch(() => undefined);
      return changed;
    },
  };
}
