import { version } from '@engram/common/version';
import {
  agreedRecord,
  Backups,
  copiesOf,
  LogArchive,
  NodesOfCluster,
  recordOfNode,
  Restores,
  type BackupCounters,
  type BackupsOptions,
} from '@engram/backup/node';
import type { Config } from '@engram/cli/config';
import type { ClusterDriver } from '@engram/cluster/internal/node';
import type { OpenedNode } from '@engram/engine/internal/open-node';
import { SpacePartitions } from '@engram/engine/internal/node';
import { backgroundClock, systemRandom, wallClockMs, within } from '@engram/kernel/internal/node';

/** How long a backup that is stopped may take to end. */
const closeMs = 2_000;

/** What a node needs for backups and restores. */
export interface OpenedBackups {
  readonly backups: Backups;
  readonly restores: Restores;
  /** The driver, which then also answers what other nodes ask for their backups. */
  answering(driver: ClusterDriver): Pick<ClusterDriver, 'answerForwarded' | 'links'>;
  /** For the metrics. */
  counters(): BackupCounters;
  /** Stops a backup that is being made. */
  close(): Promise<void>;
}

/** Opens the backups of a node, which may be none. */
export function openBackups(
  { backup, cluster, network }: Config,
  { engine, membership, replicated }: OpenedNode,
  log: BackupsOptions['log'],
): OpenedBackups {
  const limits = { partitions: cluster.placement.partitions, messageBytesMax: network.max_message_size };
  const nodes = new NodesOfCluster(engine, limits, replicated && { driver: replicated, clock: backgroundClock });
  const options: BackupsOptions = {
    nodes,
    directory: backup.directory,
    dataDirectory: engine.dataDirectory,
    bytesPerSecondMax: backup.bytes_per_second,
    partBytesMax: backup.part_bytes,
    version,
    clusterId: () => membership.formation()?.clusterId,
    clock: backgroundClock,
    wallClockMs,
    random: systemRandom(),
    log,
  };
  const backups = new Backups(options);
  // A disk that hangs must not keep the node from starting.
  void backups.open();
  const { directory, archive_every_ms: everyMs } = backup;
  const archive =
    directory === undefined || everyMs === undefined
      ? undefined
      : new LogArchive({ ...options, directory, everyMs, backups });
  archive?.start();
  const partitions = new SpacePartitions(limits.partitions);
  const restores = new Restores({
    nodes,
    record: replicated
      ? agreedRecord(replicated)
      : recordOfNode(engine.dataDirectory, undefined, () => engine.restoreWatch.refresh()),
    partitionOf: (space) => partitions.of(space),
    copies: () => copiesOf(replicated?.map()),
  });
  return {
    backups,
    restores,
    answering: (driver) => ({
      links: driver.links,
      answerForwarded: (forwarded) => driver.answerForwarded(nodes.answering(forwarded)),
    }),
    counters: () => ({ ...backups.counters, archivedUntilMs: archive?.untilMs }),
    async close() {
      const ended = Promise.all([archive?.close(), backups.close()]);
      // They tell the other nodes. One that hangs must not delay the stop of this node.
      await within(closeMs, ended);
      await nodes.close();
    },
  };
}
