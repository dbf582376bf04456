/** Real nodes that replicate a space, a client that writes to it, and the writes that the client saw acknowledged. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { request } from 'undici';
import { ClusterProcesses, whenSettled, type ClusterNodeProcess } from './cluster-processes.js';
import { freePorts } from './free-ports.js';
import type { Program } from './server-process.js';

/** Timeout of operations that take three seconds on an idle machine. */
const limitMs = 60_000;

export interface ReplicaNode {
  readonly name: string;
  readonly swimPort: number;
  readonly dataDirectory: string;
  process: ClusterNodeProcess;
}

export interface Answer {
  readonly status: number;
  readonly body: {
    readonly id?: string;
    readonly durability?: { readonly requested: string; readonly reached: string; readonly copies: number };
    readonly error?: { readonly code: string; readonly indeterminate?: boolean; readonly hint?: string };
  };
}

export interface CopiedSpaceOptions {
  /** @default 3 */
  readonly nodes?: number;
  /** @default the build */
  readonly from?: Program;
  readonly environment?: Readonly<Record<string, string>>;
  /** Environment of one node, in addition to that of all. */
  readonly environmentOf?: (name: string) => Readonly<Record<string, string>>;
  /** By node name, data directories that are not next to the others. */
  readonly dataDirectories?: Readonly<Record<string, string>>;
}

export class ReplicatedSpace {
  readonly nodes: readonly ReplicaNode[];
  /** Environment of every node, without its name and port. */
  readonly environment: Readonly<Record<string, string>>;
  /** Acknowledged memories: content by id. */
  readonly acknowledged = new Map<string, string>();
  space: string;
  readonly #environmentOf: (name: string) => Readonly<Record<string, string>>;
  readonly #directory: string;
  readonly #processes: ClusterProcesses;

  /** Starts `engram-1` to `engram-3`. Each has the others as seeds, and they form a cluster by themselves. */
  static async start(
    space: string,
    {
      nodes: count = 3,
      from,
      environment: more = {},
      environmentOf = () => ({}),
      dataDirectories = {},
    }: CopiedSpaceOptions = {},
  ): Promise<ReplicatedSpace> {
    const directory = mkdtempSync(join(tmpdir(), 'engram-copies-'));
    const processes = new ClusterProcesses(directory, from);
    const ports = await freePorts(count);
    const environment = {
      ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${count}`,
      ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: ports.map((port) => `127.0.0.1:${port}`).join(','),
      ...more,
    };
    try {
      const nodes = await Promise.all(
        ports.map(async (swimPort, at): Promise<ReplicaNode> => {
          const name = `engram-${at + 1}`;
          const dataDirectory = dataDirectories[name] ?? join(directory, name);
          return {
            name,
            swimPort,
            dataDirectory,
            process: await processes.start({
              name,
              swimPort,
              environment: { ...environment, ...environmentOf(name) },
              dataDirectory,
            }),
          };
        }),
      );
      return new ReplicatedSpace(space, nodes, environment, environmentOf, directory, processes);
    } catch (error) {
      await processes.close();
      throw error;
    }
  }

  private constructor(
    space: string,
    nodes: readonly ReplicaNode[],
    environment: Readonly<Record<string, string>>,
    environmentOf: (name: string) => Readonly<Record<string, string>>,
    directory: string,
    processes: ClusterProcesses,
  ) {
    this.space = space;
    this.nodes = nodes;
    this.environment = environment;
    this.#environmentOf = environmentOf;
    this.#directory = directory;
    this.#processes = processes;
  }

  node(name: string): ReplicaNode {
    const found = this.nodes.find((node) => node.name === name);
    if (found === undefined) throw new Error(`there is no node ${name}`);
    return found;
  }

  others(...without: readonly ReplicaNode[]): readonly ReplicaNode[] {
    return this.nodes.filter((node) => !without.includes(node));
  }

  async start(node: ReplicaNode): Promise<void> {
    const { name, swimPort, dataDirectory } = node;
    const environment = { ...this.environment, ...this.#environmentOf(name) };
    node.process = await this.#processes.start({ name, swimPort, dataDirectory, environment });
  }

  /** Restarts stopped nodes, and waits until all vote and have their partitions and replicas, so that any may fail. */
  async settle({ inFlight = 0 } = {}): Promise<void> {
    await Promise.all(this.nodes.filter(({ process }) => process.hasEnded()).map((node) => this.start(node)));
    await whenSettled(
      this.nodes.map(({ process }) => process),
      limitMs,
      inFlight,
    );
  }

  /**
   * Repeats the write through any of the nodes until it is acknowledged. The idempotency key makes that safe.
   *
   * @returns how long that took, in milliseconds
   */
  async store(
    through: readonly ReplicaNode[],
    content: string,
  ): Promise<{ readonly answer: Answer; readonly tookMs: number }> {
    const began = performance.now();
    for (let tries = 0; ; tries += 1) {
      const answer = await this.ask(
        through[tries % through.length]!,
        'POST',
        '/api/v1/memory',
        { content, memory_space: this.space },
        { 'idempotency-key': content.slice(0, 100) },
      ).catch(() => undefined);
      const tookMs = performance.now() - began;
      if (answer?.status === 201 || answer?.status === 200) {
        this.acknowledged.set(answer.body.id!, content);
        return { answer, tookMs };
      }
      if (tookMs > limitMs)
        throw new Error(
          `${content.slice(0, 100)} was not taken within ${limitMs} ms: ${JSON.stringify(answer)}\n${this.logs()}`,
        );
      await pause(Math.min(20 * (tries + 1), 100));
    }
  }

  /** The memories in a node's own replica, by id, whichever node is primary. Empty if the node reports no replica. */
  async nodesWithMemory(node: ReplicaNode): Promise<ReadonlyMap<string, string>> {
    const { status, body } = await this.ask(node, 'GET', `/api/v1/memory?space=${this.space}&limit=1000`, undefined, {
      'x-engram-no-forward': '1',
      'x-engram-consistency': 'any',
    });
    return new Map(
      status === 200
        ? (body as unknown as { id: string; content: string }[]).map(({ id, content }) => [id, content])
        : [],
    );
  }

  /**
   * Waits until each replica has every acknowledged memory once, and nothing else.
   *
   * @throws Error with the difference if that takes too long
   */
  async waitForReplicas(holders: readonly ReplicaNode[]): Promise<void> {
    for (const node of holders) {
      for (const began = performance.now(); ; await pause(100)) {
        const held = await this.nodesWithMemory(node).catch(() => new Map<string, string>());
        const missing = [...this.acknowledged].filter(([id, content]) => held.get(id) !== content);
        const more = [...held].filter(([id]) => !this.acknowledged.has(id));
        if (missing.length + more.length === 0) break;
        if (performance.now() - began > limitMs)
          throw new Error(
            `after ${limitMs} ms ${node.name} lacks ${JSON.stringify(missing.slice(0, 5))} (${missing.length}) and has besides ${JSON.stringify(more.slice(0, 5))} (${more.length})\n${this.logs()}`,
          );
      }
    }
  }

  /** The primary, according to the first node that names one. Waits while none does. */
  async primary(): Promise<ReplicaNode> {
    for (const began = performance.now(); performance.now() - began < limitMs; await pause(100)) {
      for (const node of this.nodes) {
        const answer = await this.get<{ spaces: { space_id: string; primary_node: string }[] }>(
          node,
          '/api/v1/cluster/spaces',
        ).catch(() => undefined);
        const name = answer?.spaces.find(({ space_id }) => space_id === this.space)?.primary_node;
        if (name !== undefined) return this.node(name);
      }
    }
    throw new Error(`no node knows the primary of ${this.space}\n${this.logs()}`);
  }

  async ask(
    node: Pick<ReplicaNode, 'process'>,
    method: 'GET' | 'POST' | 'DELETE',
    path: string,
    body?: object,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<Answer> {
    const answer = await request(`${node.process.url}${path}`, {
      method,
      headers: body === undefined ? headers : { ...headers, 'content-type': 'application/json' },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await answer.body.text();
    return { status: answer.statusCode, body: (text === '' ? {} : JSON.parse(text)) as Answer['body'] };
  }

  async get<Body>(node: Pick<ReplicaNode, 'process'>, path: string): Promise<Body> {
    return (await this.ask(node, 'GET', path)).body as Body;
  }

  async close(): Promise<void> {
    await this.#processes.close();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** The last output of all nodes. */
  logs(): string {
    return this.nodes.map(({ name, process }) => `── ${name}\n${process.output()}`).join('\n');
  }
}
