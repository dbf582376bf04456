/**
 * The nodes of a drill: started, killed and paused by their own process ids, and queried for their state.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Agent, request } from 'undici';
import { ClusterProcesses, whenSettled, type ClusterNodeProcess } from '../harness/cluster-processes.js';
import { freePorts } from '../harness/free-ports.js';

export interface DrillNode {
  readonly name: string;
  readonly swimPort: number;
  process: ClusterNodeProcess;
  state: 'up' | 'down' | 'stopped';
}

export interface DrillClusterOptions {
  readonly directory: string;
  readonly nodes: number;
  readonly ack: string;
}

export class DrillCluster {
  readonly directory: string;
  /** Reuses connections, and stops waiting for paused nodes. */
  readonly agent = new Agent({ connections: 64, connectTimeout: 2_000, headersTimeout: 30_000, bodyTimeout: 30_000 });
  readonly #nodes: DrillNode[];
  readonly #processes: ClusterProcesses;
  readonly #environment: Readonly<Record<string, string>>;

  /** Resolves when the nodes have formed a cluster, all of them vote, and every partition has a primary. */
  static async start(options: DrillClusterOptions): Promise<DrillCluster> {
    const { directory, nodes: count, ack } = options;
    mkdirSync(join(directory, 'logs'), { recursive: true });
    const ports = await freePorts(count);
    const processes = new ClusterProcesses(directory);
    const environment = {
      ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${count}`,
      ENGRAM_CLUSTER_REPLICATION_FACTOR: '2',
      ENGRAM_CLUSTER_REPLICATION_ACK: ack,
      ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: ports.map((port) => `127.0.0.1:${port}`).join(','),
    };
    const starting = ports.map(async (swimPort, at): Promise<DrillNode> => {
      const name = `node-${at + 1}`;
      return {
        name,
        swimPort,
        process: await processes.start({ name, swimPort, environment, logFile: logOf(directory, name) }),
        state: 'up',
      };
    });
    let cluster: DrillCluster | undefined;
    try {
      cluster = new DrillCluster(options, processes, environment, await Promise.all(starting));
      await cluster.healthy(60_000);
      return cluster;
    } catch (error) {
      await (cluster ?? processes).close();
      throw error;
    }
  }

  private constructor(
    { directory }: DrillClusterOptions,
    processes: ClusterProcesses,
    environment: Readonly<Record<string, string>>,
    nodes: DrillNode[],
  ) {
    this.directory = directory;
    this.#processes = processes;
    this.#environment = environment;
    this.#nodes = nodes;
  }

  get nodes(): readonly DrillNode[] {
    return this.#nodes;
  }

  get up(): readonly DrillNode[] {
    return this.nodes.filter(({ state }) => state === 'up');
  }

  async kill(node: DrillNode, signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    node.state = 'down';
    await node.process.kill(signal);
  }

  /** Restarts a node with its data. Resolves when it reports that it is ready. */
  async restart(node: DrillNode): Promise<void> {
    const { name, swimPort } = node;
    for (let tries = 1; ; tries += 1) {
      try {
        node.process = await this.#start(name, swimPort);
        break;
      } catch (error) {
        // Another process may use one of its ports for a moment. Any other error is a finding.
        if (tries === 5 || !String(error).includes('the address is already in use')) throw error;
        await pause(500);
      }
    }
    await this.ready(node, 60_000);
    node.state = 'up';
  }

  stop(node: DrillNode): void {
    node.state = 'stopped';
    process.kill(node.process.pid, 'SIGSTOP');
  }

  async ready(node: DrillNode, limitMs: number): Promise<void> {
    await within(limitMs, `${node.name} is not ready`, async () => (await this.ask(node, '/readyz')) !== undefined);
  }

  /** Resolves when all nodes see each other, all replicas are up to date, and every partition has an acting primary. */
  healthy(limitMs: number): Promise<void> {
    return whenSettled(
      this.nodes.map(({ process }) => process),
      limitMs,
    );
  }

  /** Undefined for any status except 200 and 202. */
  async ask<Answer>({ process }: DrillNode, path: string, method: 'GET' | 'POST' = 'GET'): Promise<Answer | undefined> {
    try {
      const { statusCode, body } = await request(`${process.url}${path}`, {
        method,
        dispatcher: this.agent,
        signal: AbortSignal.timeout(3_000),
      });
      const text = await body.text();
      if (statusCode !== 200 && statusCode !== 202) return undefined;
      return (text.startsWith('{') || text.startsWith('[') ? JSON.parse(text) : text) as Answer;
    } catch {
      return undefined;
    }
  }

  async close(): Promise<void> {
    await this.#processes.close();
    await this.agent.destroy();
  }

  /** The whole output is kept, so that a violation can be analysed. */
  #start(name: string, swimPort: number): Promise<ClusterNodeProcess> {
    return this.#processes.start({
      name,
      swimPort,
      environment: this.#environment,
      logFile: logOf(this.directory, name),
    });
  }
}

function logOf(directory: string, name: string): string {
  return join(directory, 'logs', `${name}.log`);
}

/** Polls until the condition holds. @throws Error with the description of the condition when the time is up */
export async function within(
  limitMs: number,
  what: string | (() => string),
  holds: () => Promise<boolean>,
): Promise<number> {
  for (const began = performance.now(); ; await pause(50)) {
    if (await holds()) return performance.now() - began;
    if (performance.now() - began > limitMs)
      throw new Error(`after ${limitMs} ms ${typeof what === 'string' ? what : what()}`);
  }
}
