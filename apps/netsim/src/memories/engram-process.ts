import { Listeners, simulatedListen } from '@engram/cluster/testing';
import type { Accept, Listen } from '@engram/cluster/node';
import { EngramError, nowMs, type MemoryId, type SpaceId } from '@engram/kernel';
import type { SimEnv } from '@engram/kernel/sim';
import { readinessOf } from '@engram/api/health';
import { resolveConfig, type Config } from '@engram/cli/config';
import type { Engine } from '@engram/engine/node';
import { startGrpcServer, type GrpcServer } from '@engram/api/grpc';
import { closeInTime, leaveCluster, openNode, type NodeHost, type OpenedNode } from '@engram/engine/internal/open-node';
import { openClusterKeys } from '../../src/keys-file.js';
import { nodeOptions } from '../../src/node-options.js';
import type { Caller, MemoryOperations } from '@engram/engine/node';
import type { Server } from '@grpc/grpc-js';
import type { Answer } from './clients.js';
import type { Machine } from './machine.js';
import { portsOf } from './ports.js';

const noMetrics = {
  walFsync: () => undefined,
  routed: () => undefined,
  routeRetried: () => undefined,
  gathered: () => undefined,
  answeredPartially: () => undefined,
  succeeded: () => undefined,
  failed: () => undefined,
  batchItems: () => undefined,
  answeredForwarded: () => undefined,
};

/** The prefix of the trace line for a node that cannot start. */
export const startFailed = 'cannot start:';

/**
 * One process of a node with the production code. Only its clock, disk, database file, sockets and connections are
 * simulated.
 */
export class EngramProcess {
  /** Undefined until the node has started. */
  node: OpenedNode | undefined;
  grpc: GrpcServer | undefined;
  #store: Engine | undefined;
  readonly #env: SimEnv;
  readonly #machine: Machine;
  readonly #config: Config;
  readonly #ports: (right: NodeHost) => NodeHost;

  get id(): string {
    return this.#machine.id;
  }

  /** @param ports Replaces the ports of the node, for planted bugs. */
  constructor(env: SimEnv, machine: Machine, config: Config, ports: (right: NodeHost) => NodeHost = (right) => right) {
    this.#env = env;
    this.#machine = machine;
    this.#config = config;
    this.#ports = ports;
    const { clock } = env;
    this.#start().catch((error: Error) => {
      machine.startFailure = error.message;
      env.trace(startFailed, error.message);
      clock.soon(() => env.exit('could not start'));
    });
  }

  /** Handles SIGTERM: hands over, leaves the cluster, finishes its requests and exits. */
  stop(): void {
    const { clock } = this.#env;
    const { node, grpc } = this;
    // A process that is still starting exits at once.
    const stopped =
      node && grpc
        ? leaveCluster(
            node,
            { closeHttp: async () => undefined, closeGrpc: (ms) => grpc.close(ms) },
            10_000,
            clock,
          ).then(() => closeInTime(node, 10_000, clock))
        : Promise.resolve(true);
    this.node = undefined;
    void stopped.then((flushed) =>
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
  ): Promise<Result> {
    const { clock } = this.#env;
    await new Promise<void>((arrived) => clock.soon(arrived));
    if (this.node === undefined) throw new EngramError('unavailable', 'the connection was refused');
    const endsAtMs = nowMs(clock) + budgetMs;
    const caller: Caller = { header: () => undefined, remainingMs: () => endsAtMs - nowMs(clock), requestId: '' };
    const { routed, engine } = this.node;
    return ask(routed?.for(caller) ?? engine);
  }

  /** The state that `/readyz` reports. */
  get saysReady(): boolean {
    if (this.node?.replicated === undefined) return false;
    const { engine, membership, replicated } = this.node;
    return readinessOf(engine.ready(), membership, replicated).ready;
  }

  /** What the local store has under an id, regardless of the answer to a client. Works for a killed node as well. */
  copyOf(space: SpaceId, id: MemoryId): Answer {
    try {
      return { kind: 'content', content: this.#store!.get(space, id).content };
    } catch (error) {
      const { code } = error as EngramError;
      if (code === 'memory_not_found' || code === 'space_not_found') return { kind: 'nothing' };
      // A node that has stopped gracefully can no longer be read.
      if (code === 'shutting_down') return { kind: 'unknown' };
      throw error;
    }
  }

  async #start(): Promise<void> {
    const env = this.#env;
    const { swimAddress, grpcAddress, httpAddress } = this.#machine;
    const listeners = new Listeners(env.streams);
    const ports = this.#ports(portsOf(env, this.#machine, listeners));
    const log = { info: this.#note('info'), warn: this.#note('warn'), error: this.#note('error') };
    const { keyring } = openClusterKeys(this.#config, log);
    const node = await openNode(ports, nodeOptions(this.#config, { host: ports, metrics: noMetrics, log, keyring }));
    const { engine, replicated, routed, membership } = node;
    this.grpc = await startGrpcServer({
      bind: grpcAddress,
      engine,
      log,
      metrics: noMetrics,
      ...(routed && { operationsFor: (caller: Caller) => routed.for(caller) }),
      ...(replicated && { peers: replicated }),
      ports: {
        ...ports,
        requestIdPrefix: `${env.id}-${env.bootNumber}`,
        makeServer: (_options, acceptPeer) => serverOfPeers(simulatedListen(listeners.at(grpcAddress)), acceptPeer!),
      },
    });
    this.node = node;
    this.#store = engine;
    this.#machine.startFailure = undefined;
    this.#machine.latest = this;
    env.trace('serves', swimAddress);
    await membership.join({ http: httpAddress, grpc: grpcAddress, version: 'simulated' });
  }

  #note(level: string): (details: object, message: string) => void {
    return (details, message) =>
      this.#env.trace(
        level,
        message,
        JSON.stringify(details, (_key, value: unknown) => (value instanceof Error ? value.message : value)),
      );
  }
}

/** A gRPC server that only other nodes reach. Clients call the node directly. */
function serverOfPeers(listen: Listen, acceptPeer: Accept): Server {
  let close = (): void => undefined;
  const server: Pick<Server, 'addService' | 'bindAsync' | 'tryShutdown' | 'forceShutdown'> = {
    addService: () => undefined,
    bindAsync: (address, _credentials, bound) => {
      void listen(address, acceptPeer).then((listening) => {
        ({ close } = listening);
        bound(null, listening.port);
      });
    },
    tryShutdown: (closed) => {
      close();
      queueMicrotask(closed);
    },
    forceShutdown: () => close(),
  };
  return server as Server;
}

export interface ClusterSettings {
  readonly partitions: number;
  /** Number of followers per partition. */
  readonly factor: number;
  readonly expect: number;
  readonly seeds: readonly string[];
  /** How often replicas are compared. */
  readonly compareEvery: string;
}

/** Builds the configuration from the keys that an operator writes, so that it can also be written to a file. */
export function configOf(
  machine: Machine,
  { partitions, factor, expect, seeds, compareEvery }: ClusterSettings,
): Config {
  if (machine.isAlone) return resolveConfig({ env: {}, flags: {} }).config;
  const text = `
[server]
grpc_bind = "${machine.grpcAddress}"
http_bind = "${machine.httpAddress}"
allow_unauthenticated = true
[cluster]
enabled = true
name = "simulated"
bootstrap_expect = ${expect}
[cluster.swim]
bind = "${machine.swimAddress}"
keys = ["${Buffer.alloc(32, 7).toString('base64')}"]
[cluster.discovery.static]
seeds = ${JSON.stringify(seeds)}
[cluster.placement]
partitions = ${partitions}
[cluster.replication]
factor = ${factor}
ack = "quorum"
[cluster.gossip]
interval_ms = "${compareEvery}"
`;
  return resolveConfig({ content: { name: 'simulated.toml', text }, env: {}, flags: {} }).config;
}
