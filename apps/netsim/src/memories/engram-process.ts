import { patched } from '@engram/cluster/internal/simulation';
import { agreedRecord, copiesOf, NodesOfCluster, Restores } from '@engram/backup/node';
import { settingsOfOptions, type NodeSettings } from '@engram/cluster/internal/membership';
import { messageBytesMax, resolveClusterNodeOptions } from '@engram/cluster/internal/node';
import { closeInTime, leaveCluster, openNode, type NodeHost, type OpenedNode } from '@engram/engine/internal/open-node';
import {
  admitted,
  memoryCalls,
  RequestQueues,
  type Caller,
  type LaneLimits,
  type MemoryOperations,
} from '@engram/engine/internal/node';
import {
  EngramError,
  nowMs,
  parseDuration,
  parseNodeId,
  type Clock,
  type Log,
  type MemoryId,
  type SpaceId,
} from '@engram/kernel';
import { within } from '@engram/kernel/internal/node';
import type { SimEnv } from '@engram/kernel/sim';
import { simulatedDatabase, simulatedThreads } from '@engram/memory/internal/testing';
import { MemoryDefinition } from '@engram/rpc';
import { toCallHandler } from '@engram/rpc/internal/node';
import type { Machine } from './machine.js';

/** The content of a memory in a store, nothing if there is none, or unknown. */
type Copy = { readonly kind: 'content'; readonly content: string } | { readonly kind: 'nothing' | 'unknown' };

/** What a node of a cluster makes backups and restores with. */
interface BackupParts {
  readonly nodes: NodesOfCluster;
  readonly restores: Restores;
  readonly clock: Clock;
  readonly wallClockMs: () => number;
  /** Aborts when the node stops. */
  readonly stopping: AbortSignal;
}

/** A node that other nodes can reach. */
interface Serving {
  readonly node: OpenedNode;
  readonly backups?: BackupParts;
  /** Refuses new requests of other nodes, and waits for those in progress. */
  closeGrpc(graceMs: number): Promise<void>;
}

const dataDirectory = '/data';
const stopMs = 10_000;
/** Small, so that the few memories of a run need several chunks. */
const backupMessageBytesMax = 16_384;
const clusterKey = Buffer.alloc(32, 7).toString('base64');

/** One process of a node with the production code. Only its clock, disk, database file and sockets are simulated. */
export class EngramProcess {
  readonly id: string;
  /** Undefined until the node has started, and once it is asked to stop. */
  node: OpenedNode | undefined;
  /** Its disk. */
  files!: NodeHost['files'];
  #serving: Serving | undefined;
  #queues: RequestQueues;
  readonly #env: SimEnv;
  readonly #machine: Machine;
  /** Requests of clients that have no answer yet. */
  readonly #requests = new Set<unknown>();

  constructor(env: SimEnv, machine: Machine) {
    this.id = machine.id;
    this.#env = env;
    this.#machine = machine;
    this.#queues = new RequestQueues(env.clock);
    this.#start(machine).catch((error: Error) => {
      machine.startFailure = error.message;
      machine.giveUp(env, error);
    });
  }

  get backups(): BackupParts | undefined {
    return this.#serving?.backups;
  }

  /** Gives further requests these limits, or with `undefined` those of a server. */
  limitQueues(limits: LaneLimits | undefined): void {
    this.#queues = new RequestQueues(this.#env.clock, limits, this.#queues.delayedWrites);
  }

  /** Handles SIGTERM: hands over, leaves the cluster, finishes its requests and exits. */
  stop(): void {
    const { clock } = this.#env;
    const { node } = this;
    const servers = {
      closeHttp: async (ms: number) => void (await within(ms, Promise.allSettled(this.#requests), clock)),
      closeGrpc: (ms: number) => this.#serving!.closeGrpc(ms),
    };
    const beganMs = nowMs(clock);
    // A process that is still starting exits at once.
    const stopped =
      node && leaveCluster(node, servers, stopMs, clock).then(() => closeInTime(node, stopMs, beganMs, clock));
    this.node = undefined;
    void Promise.resolve(stopped ?? true).then((flushed) =>
      clock.soon(() => this.#env.exit(flushed ? 'has stopped' : 'has stopped, with a store that was not flushed')),
    );
  }

  /**
   * Executes a request of a client like one over HTTP or gRPC. It arrives as an event of this node: a paused node
   * handles it later, and a killed one never answers.
   */
  async request<Result>(
    budgetMs: number,
    ask: (operations: MemoryOperations) => Result | Promise<Result>,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<Result> {
    const { clock } = this.#env;
    await new Promise<void>((arrived) => clock.soon(arrived));
    if (this.node === undefined) throw new EngramError('unavailable', 'the connection was refused');
    const endsAtMs = nowMs(clock) + budgetMs;
    const caller: Caller = {
      header: (name) => headers[name],
      remainingMs: () => endsAtMs - nowMs(clock),
      requestId: '',
    };
    const { routed, engine } = this.node;
    const operationsFor = admitted(() => routed?.for(caller) ?? engine, { queues: this.#queues });
    const answer = Promise.resolve(ask(operationsFor(caller)));
    this.#requests.add(answer);
    return answer.finally(() => this.#requests.delete(answer));
  }

  /** Whether the node claims to take writes now, on the conditions of `/readyz`. */
  saysReady(): boolean {
    return this.node?.replicated !== undefined && this.node.accountant.readiness().ready;
  }

  /** What the local store has under an id, regardless of the answer to a client. Works for a killed node as well. */
  copyOf(space: SpaceId, id: MemoryId): Copy {
    const { engine } = this.#serving!.node;
    // A read first indexes the writes that were confirmed meanwhile, which a dead process must not do.
    const isDead = this.#machine.process !== this;
    const restore = isDead ? patched(engine.unconfirmed, 'refresh', () => () => undefined) : undefined;
    // A memory that is due is on the disk all the same.
    const restoreClock = patched(engine.wallClock, 'hidingMs', () => () => -Infinity);
    try {
      // A provisional write covers what the log has under its id.
      if (engine.unconfirmed.hides(space, id) || engine.withoutPrimary?.isWaiting(space) === true)
        return { kind: 'unknown' };
      return { kind: 'content', content: engine.get(space, id).content };
    } catch (error) {
      const { code } = error as EngramError;
      if (code === 'memory_not_found' || code === 'space_not_found') return { kind: 'nothing' };
      // A node that has stopped gracefully can no longer be read.
      if (code === 'shutting_down') return { kind: 'unknown' };
      throw error;
    } finally {
      restore?.();
      restoreClock();
    }
  }

  /** Opens the node and serves its peers. A test of the server puts its own configuration and gRPC server here. */
  async serve(host: NodeHost, machine: Machine, log: Log): Promise<Serving> {
    const { partitions, expireEveryMs, hasShortLog } = machine.settings;
    const random = host.random.fork('threads');
    const nextMs = (): number | 'dies' => (random.chance(0.01) ? 'dies' : 2 * random.float());
    const recallThreads = simulatedThreads({ clock: host.clock, nextMs, nextIndexMs: nextMs });
    const memory = { recallThreads, segmentFromMemories: 2 };
    const node = await openNode(host, {
      engine: {
        dataDirectory,
        version: 'simulated',
        partitions,
        log,
        memory,
        ...(expireEveryMs && { expireEveryMs }),
        ...(hasShortLog && { checkpointEveryMs: 1_000, wal: { shortBytes: 512, layOutBytes: 16_384 } }),
      },
      cluster: machine.isAlone ? undefined : settingsOf(host, machine, log),
      routing: { service: 'grpc' },
      reports: log,
    });
    const { engine, cluster, routed } = node;
    if (!cluster || !routed) return { node, closeGrpc: async () => undefined };
    const calls = memoryCalls({
      areForwarded: true,
      operationsFor: (caller) =>
        admitted(() => routed.for(caller), { queues: this.#queues, areForwarded: true })(caller),
      recallTimeoutMs: engine.recallTimeoutMs,
      messageBytesMax,
    });
    const answer = toCallHandler(MemoryDefinition, calls, { messageBytesMax, node: cluster.id, time: host });
    const { driver } = cluster;
    const { clock, wallClockMs } = host;
    const stop = new AbortController();
    const nodes = new NodesOfCluster(engine, { partitions, messageBytesMax: backupMessageBytesMax }, { driver, clock });
    const restores = new Restores({
      nodes,
      record: agreedRecord(driver),
      partitionOf: (space) => driver.partitionOf(space),
      copies: () => copiesOf(driver.map()),
    });
    await cluster.listenAt(machine.grpcAddress, nodes.answering({ answer, stopping: stop.signal }).answer);
    const closeGrpc = async (graceMs: number): Promise<void> => {
      stop.abort(new EngramError('shutting_down', 'The node was stopped.'));
      cluster.beginClose();
      await within(graceMs, cluster.driver.links.forwardedAnswered(), host.clock);
      await nodes.close();
    };
    return { node, backups: { nodes, restores, clock, wallClockMs, stopping: stop.signal }, closeGrpc };
  }

  async #start(machine: Machine): Promise<void> {
    const { log, syncMs, ...host } = machine.hostOf(this.#env);
    this.files = host.files;
    const directory = {
      ...(await host.openDirectory(dataDirectory, parseNodeId(this.id))),
      storePath: '/data/store',
      nodeId: parseNodeId(this.id),
    };
    const database = simulatedDatabase(machine.tables, {
      clock: host.clock,
      commitMs: () => 2 * syncMs(),
      isFull: () => machine.diskIsFull,
      freeBytes: () => machine.disk.freeBytes,
    });
    this.#serving = await this.serve(
      { ...host, ram: machine.ram?.hostOf(this.#env), simulated: { directory, database } },
      machine,
      log,
    );
    this.node = this.#serving.node;
    machine.startFailure = undefined;
    machine.opener = this;
    if (this.node.cluster) await machine.follow(this.#env, this.node.cluster);
  }
}

function settingsOf(host: NodeHost, machine: Machine, log: Log): NodeSettings {
  const { id, swimAddress, grpcAddress, settings, isOutdated, zone } = machine;
  const { partitions, seeds, compareEvery } = settings;
  const addresses = { listen: swimAddress, listenPeers: grpcAddress, peers: seeds, expect: seeds.length };
  const options = {
    name: id,
    directory: dataDirectory,
    ...addresses,
    key: clusterKey,
    policies: { partitions },
    log,
    ...(zone && { zone }),
  };
  const tuning = {
    ...(settings.partitionPolicy && { partitionPolicy: settings.partitionPolicy }),
    ...(isOutdated && { formats: { 1: '0.1.0' } }),
    ...(settings.movesSoon === true && {
      core: { stabilizationMs: 2_000, probationMs: 2_000 },
      replication: { removeCopyMs: 3_000 },
    }),
  };
  const { replication, ...others } = settingsOfOptions(host, resolveClusterNodeOptions(options), tuning);
  return { ...others, replication: { ...replication, compareEveryMs: parseDuration(compareEvery) } };
}
