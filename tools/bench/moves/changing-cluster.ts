/** A cluster of servers with the default configuration, which an operator changes by the runbooks. */
import { execFile } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { within } from '../../e2e/durability/drill-cluster.js';
import { clusterArguments, whenSettled } from '../../e2e/harness/cluster-processes.js';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { engramCommand, type Program, type ServerProcess } from '../../e2e/harness/server-process.js';
import type { BenchContext } from '../bench-context.js';
import { usedSeconds } from '../node-cost.js';

const limitMs = 600_000;
const founders = 3;
/** A load balancer takes a node out of rotation this long before it stops. */
const outOfRotationMs = 500;

interface Seat {
  readonly name: string;
  readonly directory: string;
  readonly swimPort: number;
  readonly ports: { readonly http: number; readonly grpc: number };
}

export class ChangingCluster {
  /** The nodes that get requests. */
  readonly inRotation = new Set<ServerProcess>();
  readonly #world: BenchContext;
  readonly #partitions: number;
  readonly #seats: readonly Seat[];
  readonly #running: ServerProcess[] = [];
  readonly #started: ServerProcess[] = [];
  #secondsOfStopped = 0;

  static async form(world: BenchContext, partitions: number, from: Program): Promise<ChangingCluster> {
    const ports = await freePorts(3 * (founders + 1));
    const seats = Array.from({ length: founders + 1 }, (_, at) => ({
      name: `node-${at + 1}`,
      directory: world.directory(),
      swimPort: ports[3 * at]!,
      ports: { http: ports[3 * at + 1]!, grpc: ports[3 * at + 2]! },
    }));
    const cluster = new ChangingCluster(world, partitions, seats);
    await Promise.all(seats.slice(0, founders).map((_, at) => cluster.#start(at, from)));
    await whenSettled(cluster.#running, limitMs);
    return cluster;
  }

  private constructor(world: BenchContext, partitions: number, seats: readonly Seat[]) {
    this.#world = world;
    this.#partitions = partitions;
    this.#seats = seats;
  }

  /** Of all nodes so far. */
  get cpuSeconds(): number {
    const running = this.#running.filter((node) => !node.hasEnded());
    return running.reduce((sum, node) => sum + usedSeconds(node), this.#secondsOfStopped);
  }

  /** The warnings of all nodes so far. */
  get output(): string {
    return this.#started.map((node) => node.output()).join('\n');
  }

  /** Restarts each node with this build, and then gives the nodes their primaries back. */
  async upgrade(): Promise<void> {
    for (let at = 0; at < founders; at++) {
      await this.#stop(at);
      await this.#start(at, 'build');
      await this.#whenHealthy();
    }
    await this.#engram('cluster', 'rebalance', '--wait');
  }

  async addNode(): Promise<void> {
    await this.#start(founders, 'build');
    await this.#whenHealthy();
    await this.#engram('cluster', 'rebalance', '--wait');
  }

  async decommissionNode(): Promise<void> {
    this.inRotation.delete(this.#running[founders]!);
    await this.#engram('cluster', 'decommission', this.#seats[founders]!.name, '--wait');
  }

  async close(): Promise<void> {
    await Promise.all(this.#running.map((node) => node.kill('SIGKILL')));
  }

  async #start(at: number, from: Program): Promise<void> {
    const seat = this.#seats[at]!;
    const seeds = this.#seats.slice(0, founders).map(({ swimPort }) => `127.0.0.1:${swimPort}`);
    const node = await this.#world.startNode(seat.directory, {
      from,
      ports: seat.ports,
      arguments: clusterArguments(seat),
      environment: {
        ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${founders}`,
        ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: `${this.#partitions}`,
        ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: seeds.join(','),
      },
    });
    this.#running[at] = node;
    this.#started.push(node);
    this.inRotation.add(node);
  }

  async #stop(at: number): Promise<void> {
    const node = this.#running[at]!;
    this.inRotation.delete(node);
    await pause(outOfRotationMs);
    const seconds = usedSeconds(node);
    await node.kill('SIGTERM');
    this.#secondsOfStopped += seconds;
  }

  async #whenHealthy(): Promise<void> {
    await within(limitMs, 'not all nodes are healthy', async () => {
      await pause(200);
      const statuses = await Promise.all(this.#running.map(statusOf));
      return statuses.every((status) => status === 'healthy');
    });
  }

  async #engram(...words: string[]): Promise<void> {
    const url = this.#running[0]!.url;
    await promisify(execFile)(process.execPath, [...engramCommand('build'), ...words, '--url', url]);
  }
}

async function statusOf({ url }: ServerProcess): Promise<string> {
  const response = await fetch(`${url}/health`);
  const { status } = (await response.json()) as { readonly status: string };
  return status;
}
