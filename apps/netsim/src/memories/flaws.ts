import { LeaseGranter } from '@engram/placement/core';
import type { LogFile, LogFileSystem } from '@engram/replication';
import { ClusterDriver } from '@engram/cluster/node';
import { deliverLastMessageLate, keepFirstVoteOnly, patched } from '@engram/cluster/testing';
import type { NodeHost } from '@engram/engine/internal/open-node';
import { Router } from '@engram/engine/node';
import type { Habit } from './habits.js';

/** A plausible mistake in the driver of a node. The trial must detect it. */
export interface PlantedBug {
  readonly name: string;
  /** The first seed to try when looking for a trial that detects the bug. */
  readonly seed: number;
  /** A later seed that is known to detect the bug, and is tried before the others. Any change of timing may outdate it. */
  readonly likelySeed?: number;
  /** The violation that the trial reports. */
  readonly shows: RegExp;
  /** The habits that the bug needs to show. @default those that the seed draws */
  readonly habits?: readonly Habit[];
  readonly ports?: (ports: NodeHost) => NodeHost;
  /** Plants the bug in the whole process. Returns the function that removes it. */
  readonly plant?: () => () => void;
}

export const plantedBugs = {
  'early-answers': {
    name: 'the log answers before its sync',
    seed: 4,
    shows: /its write was acknowledged|does not start/,
    ports: (ports) => ({ ...ports, files: hastyFileSystem(ports.files, 'data/wal/') }),
  },
  'late-messages': {
    name: 'a message is delivered after its stream was closed',
    seed: 1,
    shows: /"stream-received" of stream \d+, which was closed/,
    plant: deliverLastMessageLate,
  },
  'forgotten-votes': {
    name: 'a vote is not kept over a restart',
    seed: 1,
    shows: /a vote was forgotten/,
    plant: keepFirstVoteOnly,
  },
  'sure-copies': {
    name: 'a copy that may lack the latest writes says that something does not exist',
    seed: 1,
    likelySeed: 3,
    shows: /does not exist; its write was acknowledged/,
    habits: ['reads'],
    plant: () =>
      patched(
        Router.prototype,
        'chooseRoute',
        (right) =>
          function (this: Router, ...asked) {
            const route = right.apply(this, asked);
            if (route.kind === 'unavailable') return route;
            const { staleReason: _, ...sure } = route;
            return sure;
          },
      ),
  },
  'ready-without-a-lease': {
    name: 'a node says ready as soon as it has a map',
    seed: 1,
    shows: /said that it is ready, and refused a write/,
    plant: readyWithoutALease,
  },
  'full-disk-silences': {
    name: 'a voter whose disk was full for a moment stays silent',
    seed: 6,
    likelySeed: 14,
    shows: /is not whole again|does not vote any more/,
    habits: ['full-disks'],
    ports: (ports) => ({ ...ports, files: brittleFileSystem(ports.files, 'data/cluster/') }),
  },
  'lost-pages': {
    name: 'a provisional write counts as replicated before its primary has it',
    seed: 1,
    likelySeed: 2,
    shows: /diary.* does not exist|found and repaired/,
    habits: ['diary'],
    plant: forgetProvisionalWrites,
  },
} as const satisfies Record<string, PlantedBug>;

function forgetProvisionalWrites(): () => void {
  const right = Object.getOwnPropertyDescriptor(ClusterDriver.prototype, 'primaries')!;
  Object.defineProperty(ClusterDriver.prototype, 'primaries', {
    ...right,
    get: () => ({ partitionPolicy: 'majority', canReach: () => true, append: async () => undefined }),
  });
  return () => void Object.defineProperty(ClusterDriver.prototype, 'primaries', right);
}

/**
 * Voters that are slow to grant leases reveal this bug. Otherwise a node that receives the map from a majority
 * usually gets its lease at the same time.
 */
function readyWithoutALease(): () => void {
  const slowMs = 5_000;
  const ends = [
    patched(ClusterDriver.prototype, 'hasQuorum', () => () => true),
    patched(
      LeaseGranter.prototype,
      'handle',
      (right) =>
        function (this: LeaseGranter, event, now) {
          return now < slowMs * 1_000 ? [] : right.call(this, event, now);
        },
    ),
  ];
  return () => ends.forEach((end) => end());
}

/** Reports data as durable at once, and syncs it later. */
function hastyFileSystem(files: LogFileSystem, under: string): LogFileSystem {
  let asked = 0;
  return withOtherFiles(files, under, (file) => ({
    dataSync: async () => (++asked % 10 === 0 ? void file.dataSync() : undefined),
  }));
}

/** Reports an unspecific error instead of a full disk. */
function brittleFileSystem(files: LogFileSystem, under: string): LogFileSystem {
  return withOtherFiles(files, under, (file) => ({
    write: (bytes, offset) =>
      file.write(bytes, offset).catch((error: Error) => {
        throw Object.assign(error, { code: 'EIO' });
      }),
  }));
}

function withOtherFiles(
  files: LogFileSystem,
  under: string,
  other: (file: LogFile) => Partial<LogFile>,
): LogFileSystem {
  const changed = async (path: string, opened: Promise<LogFile>): Promise<LogFile> => {
    const file = await opened;
    if (!path.includes(under)) return file;
    return {
      write: (bytes, offset) => file.write(bytes, offset),
      read: (bytes, offset) => file.read(bytes, offset),
      truncate: (bytes) => file.truncate(bytes),
      dataSync: () => file.dataSync(),
      close: () => file.close(),
      ...other(file),
    };
  };
  return {
    makeDirectory: (path) => files.makeDirectory(path),
    list: (path) => files.list(path),
    readWhole: (path) => files.readWhole(path),
    rename: (from, to) => files.rename(from, to),
    remove: (path) => files.remove(path),
    syncDirectory: (path) => files.syncDirectory(path),
    create: (path) => changed(path, files.create(path)),
    openForWriting: (path) => changed(path, files.openForWriting(path)),
    openForReading: (path) => files.openForReading(path),
  };
}
