/** Assembles a node without the servers in front of it. The server, `openMemoryNode` and the simulator all start here. */
import {
  formationBlocker,
  removedFrom,
  replicationReports,
  ReportedMembership,
  SingleNodeMembership,
  type MembershipLifecycle,
  type NodeSettings,
  type OpeningNode,
} from '@engram/cluster/internal/membership';
import {
  clusterConflict,
  clusterOfDirectory,
  fillingReason,
  openDataDirectory,
  ReplicatingNode,
  unplaced,
  type ClusterDriver,
  type DataDirectory,
  type Host,
} from '@engram/cluster/internal/node';
import { nowMs, type Clock, type Log, type NodeId } from '@engram/kernel';
import { guardedFiles, guardOfLock, CloseStack, within } from '@engram/kernel/internal/node';
import type { StoreDatabase } from '@engram/memory';
import { Accountant } from './account/accountant.js';
import { openEngine, type CommitLogContext, type Engine, type EngineOptions } from './engine/index.js';
import { checkPartitionCount } from './engine/partition-count.js';
import { PatternExchange } from './patterns/pattern-exchange.js';
import { HeardListings } from './provisional/heard-listings.js';
import { LeavingMark } from './provisional/leaving-mark.js';
import { openPurges } from './purge/open-purges.js';
import type { Purges } from './purge/purges.js';
import { RamGuard, type RamHost } from './ram/ram-guard.js';
import { PeerRequests } from './requests/index.js';
import { clusterViewOf, RoutedEngine, type RoutedEngineOptions } from './routing/index.js';
import { stopServing, type Serving } from './stop-serving.js';
import { TimeExchange } from './time-exchange.js';

export { restoreRecordNames } from './backup/restore-watch.js';
export { machineRam } from './ram/machine-ram.js';
export type { RamHost, RamStatus } from './ram/ram-guard.js';

/** Everything that a node uses of its machine. */
export interface NodeHost extends Host {
  /** Absent if the node is not to watch its RAM. */
  readonly ram?: RamHost | undefined;
  /** On a simulated machine, the engine takes its time and its files from the host as well. */
  readonly simulated?: { readonly directory: DataDirectory; readonly database: StoreDatabase };
}

export interface OpenNodeOptions {
  readonly engine: Omit<EngineOptions, 'commitLog' | 'random' | 'wallClockMs'>;
  /** Absent for a node that runs alone. */
  readonly cluster?: NodeSettings | undefined;
  readonly routing: Pick<RoutedEngineOptions, 'metrics' | 'retry' | 'budgetMs' | 'sessionWaitMs'> & {
    /** Which address of a node a client is told that does not want its request forwarded. */
    readonly service: 'http' | 'grpc';
  };
  /** Receives a line for each change of membership and replication. */
  readonly reports: Log;
  /** Wraps the parts that a request passes, such as to trace it. */
  readonly around?:
    | { followRecalls(engine: Engine): Engine; followRequests(requests: PeerRequests): PeerRequests }
    | undefined;
}

export interface OpenedNode {
  readonly engine: Engine;
  /** Undefined if the host has no readings of its RAM. */
  readonly ram?: RamGuard | undefined;
  readonly membership: MembershipLifecycle;
  readonly purges: Purges;
  /** Says what works through this node. */
  readonly accountant: Accountant;
  /** The following four are undefined for a node that runs alone. */
  readonly cluster: ReplicatingNode | undefined;
  readonly replicated: ClusterDriver | undefined;
  readonly requests: PeerRequests | undefined;
  readonly routed: RoutedEngine | undefined;
  /** Closes everything without a handover. The store is flushed. */
  close(): Promise<void>;
}

/**
 * Opens the engine, and in a cluster replication, membership and routing. The node takes part once `membership.join` is called,
 * when clients and other nodes can connect.
 *
 * @throws EngramError `data_directory_locked`, `log_damaged`, `store_damaged`, `address_in_use`, `id_conflict`. Nothing stays open
 *   then.
 */
export function openNode(machine: NodeHost, options: OpenNodeOptions): Promise<OpenedNode> {
  const { cluster: settings, reports } = options;
  return CloseStack.opening(async (stack) => {
    let opening: OpeningNode | undefined;
    let membership: MembershipLifecycle | undefined;
    stack.use(settings?.membership.tls);
    // The port for other nodes closes after the engine, which completes its writes first.
    const afterEngine = stack.use(new CloseStack());
    const { dataDirectory, nodeId, directory: given } = options.engine;
    const directory =
      machine.simulated?.directory ??
      given ??
      (await openDataDirectory(dataDirectory, nodeId, machine.random.fork('node-id')));
    const host = { ...machine, files: guardedFiles(machine.files, guardOfLock(directory.release)) };
    const ram = host.ram && new RamGuard(host.ram, host.clock, options.engine.log);
    const engine = stack.use(
      await openEngine({
        ...engineOn(host, { ...options.engine, memory: { ...options.engine.memory, ...(ram && { ram }) } }),
        directory,
        ...(settings && {
          commitLog: async (parts) => {
            const observer = replicationReports(reports, (type, detail) => membership?.recordEvent(type, detail));
            opening = await ReplicatingNode.openDriver(host, settings, options.engine.dataDirectory, parts, observer);
            await checkDataOfSingleNode(host, settings, options.engine.dataDirectory, parts, opening.driver);
            return opening.driver;
          },
        }),
      }),
    );
    stack.use(ram)?.start(engine.warnings, opening?.driver);
    engine.disk.cluster = opening?.driver;
    if (ram) engine.purge.include(() => ram.purged());
    const close = (): Promise<void> => stack.close();

    if (!settings || !opening) {
      const elsewhere = await clusterConflict(engine.dataDirectory, host.files);
      if (elsewhere !== undefined) reports.warn({}, `${elsewhere}; until then it takes no writes`);
      engine.blockWritesWhile(() => elsewhere);
      membership = new SingleNodeMembership(engine.nodeId, host.wallClockMs());
      return {
        engine,
        ram,
        membership,
        purges: stack.use(openPurges(engine, undefined, host)),
        accountant: new Accountant({ engine, membership, placement: unplaced }),
        cluster: undefined,
        replicated: undefined,
        requests: undefined,
        routed: undefined,
        close,
      };
    }

    const { driver } = opening;
    const cluster = afterEngine.use(await opening.bind(engine.dataDirectory, engine.status().log.nextLsn > 1));
    const reported = (membership = new ReportedMembership(cluster.peers, {
      removed: () => removedFrom(driver.map()),
      wallClockMs: host.wallClockMs,
      log: reports,
    }));
    await stack.use(reported).checkIdIsUnique();
    engine.blockWritesWhile(() => formationBlocker(reported) ?? driver.failure);
    const { membership: formation } = cluster;
    const clusterId = () => formation.formation().clusterId;
    const requests = stack.use(new PeerRequests({ clusterId, dialer: driver.links.dialer, clock: host.clock }));

    stack.use(new TimeExchange(driver, engine.wallClock, host.clock));
    engine.restoreWatch.join(driver);

    const { consolidator } = engine;
    consolidator.join(
      stack.use(
        new PatternExchange({
          driver,
          records: consolidator.records,
          roundMs: settings.replication.compareEveryMs,
          random: host.random.fork('patterns'),
          clock: host.clock,
          log: reports,
        }),
      ),
    );

    engine.warnings.add('filling', () => driver.filling && fillingReason(driver.filling));
    const heard = await HeardListings.open(engine.dataDirectory, host.files, reports);
    const leaving = await LeavingMark.open({
      driver,
      directory: engine.dataDirectory,
      files: host.files,
      log: reports,
    });
    engine.withoutPrimary?.join(driver, heard, stack.use(leaving));

    const purges = stack.use(openPurges(engine, driver, host));
    const { service, ...routing } = options.routing;
    // Membership knows a new node earlier. For one that it suspects, replication knows more.
    const isCalled = (node: NodeId): boolean => {
      const state = reported.stateOf(node);
      return state === 'alive' || (state === 'suspect' && driver.isHeard(node));
    };
    const routed = new RoutedEngine(options.around?.followRecalls(engine) ?? engine, {
      ...routing,
      cluster: { ...clusterViewOf(driver, clusterId), isAlive: isCalled },
      partitionOf: settings.replication.partitionOf,
      requests: options.around?.followRequests(requests) ?? requests,
      addressOf: (node) => driver.addressOf(node, service),
      gossipedPatterns: (space) => consolidator.earlier(space),
      collect: (...asked) => purges.collect(...asked),
      random: host.random.fork('routing'),
      clock: host.clock,
    });
    const peers = { driver, requests, clock: host.clock, isCalled };
    const accountant = new Accountant({ engine, membership, placement: driver, peers });
    return { engine, ram, membership, purges, accountant, cluster, replicated: driver, requests, routed, close };
  });
}

/** Closes the driver if it throws. */
async function checkDataOfSingleNode(
  { files }: NodeHost,
  { replication: { founding, partitionOf } }: NodeSettings,
  dataDirectory: string,
  parts: CommitLogContext,
  driver: ClusterDriver,
): Promise<void> {
  const hasReplicated = driver.retainFrom() !== undefined;
  if (hasReplicated || parts.log.recovery.nextLsn === 1) return;
  if ((await clusterOfDirectory(dataDirectory, files)) !== undefined) return;
  try {
    await checkPartitionCount(parts, founding.partitions, partitionOf, dataDirectory);
  } catch (error) {
    await driver.close();
    throw error;
  }
}

function engineOn(host: NodeHost, options: OpenNodeOptions['engine']): EngineOptions {
  const { clock, random, simulated } = host;
  return {
    ...options,
    random: random.fork('engine'),
    wallClockMs: host.wallClockMs,
    ...(simulated && {
      clock,
      wal: { ...options.wal, clock, fileSystem: host.files, random: random.fork('log') },
      memory: { ...options.memory, clock, database: simulated.database },
    }),
  };
}

/** Leaves the cluster and ends the requests in flight. It gets the first half of the time for a stop. */
export function leaveCluster(
  { membership }: OpenedNode,
  servers: Omit<Serving, 'leave'>,
  graceMs: number,
  clock?: Clock,
): Promise<void> {
  return stopServing({ ...servers, leave: (ms) => membership.leave(ms) }, graceMs / 2, clock);
}

/**
 * Closes the node within the rest of the time for a stop, and at least half of it: a large segment takes seconds to write. The
 * last tenth is left for the process to exit.
 *
 * @param beganMs When the stop began, by the clock.
 * @returns Whether the store was flushed in time. The log has every entry either way.
 */
export async function closeInTime(node: OpenedNode, graceMs: number, beganMs: number, clock: Clock): Promise<boolean> {
  await node.requests?.close();
  const leftMs = 0.9 * graceMs - (nowMs(clock) - beganMs);
  return within(Math.max(graceMs / 2, leftMs), node.close(), clock);
}
