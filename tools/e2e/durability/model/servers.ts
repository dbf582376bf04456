/** Real servers, each on a host of its own, behind the API of the model. */
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { markPattern, type Consistency, type NodeApi, type Target } from '../../../../apps/netsim/src/model/index.js';
import type { SeparateHosts } from '../../harness/separate-hosts.js';
import { startOnHosts } from '../../harness/servers-on-hosts.js';
import { ask, httpApi } from './http-api.js';

export interface ServersOptions {
  readonly hosts: SeparateHosts;
  readonly directory: string;
  /** The numbers of the servers that form the cluster. */
  readonly founders: readonly number[];
  /** The time of day at which the clock of the clients was 0. */
  readonly epochMs: number;
  /** Where all servers keep their backups. The first one archives the log there. */
  readonly backups?: string | undefined;
}

export const nameOf = (server: number): string => `engram-${server}`;
const numberOf = (node: string): number => Number(node.slice('engram-'.length));

export class Servers implements Target {
  readonly epochMs: number;
  readonly hosts: SeparateHosts;
  /** The numbers of the servers in the cluster. */
  readonly members = new Set<number>();
  hasLostDisk = false;
  readonly #options: ServersOptions;
  readonly #outputs: (() => string)[] = [];

  /** Starts the founders. */
  constructor(options: ServersOptions) {
    this.#options = options;
    this.epochMs = options.epochMs;
    this.hosts = options.hosts;
    for (const server of options.founders) this.join(server);
  }

  get output(): string {
    return this.#outputs.map((output) => output()).join('');
  }

  nodes(): readonly string[] {
    return [...this.members].map(nameOf);
  }

  urlOf(node: string): string {
    return `http://${this.hosts.address(numberOf(node))}:7432`;
  }

  api(node: string, consistency?: Consistency): NodeApi {
    return httpApi(this.urlOf(node), consistency);
  }

  nowMs(): number {
    return performance.timeOrigin + performance.now() - this.epochMs;
  }

  sleep(ms: number): Promise<void> {
    return pause(ms);
  }

  marksOnDisks(nodes: readonly string[]): ReadonlyMap<string, string> {
    const found = new Map<string, string>();
    for (const server of nodes.map(numberOf))
      for (const name of readdirSync(this.#dataOf(server), { recursive: true, encoding: 'utf8' })) {
        const file = join(this.#dataOf(server), name);
        for (const [mark] of textOf(file).matchAll(markPattern)) found.set(mark, file);
      }
    return found;
  }

  retire(node: string): void {
    this.members.delete(numberOf(node));
    this.signal(numberOf(node), 'SIGKILL');
  }

  join(server: number): void {
    this.members.add(server);
    this.start(server);
  }

  start(server: number): void {
    if (!this.members.has(server)) return;
    const { hosts, directory, founders, backups } = this.#options;
    const environment = {
      ENGRAM_SERVER_HTTP_BIND: `${hosts.address(server)}:7432`,
      // Enough for each server to lead some, and few enough for a failover to cost little CPU.
      ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '12',
      ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${founders.length}`,
      ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: founders.map((each) => `${hosts.address(each)}:7946`).join(),
      ...(backups !== undefined && { ENGRAM_BACKUP_DIRECTORY: backups }),
      ...(backups !== undefined && server === 1 && { ENGRAM_BACKUP_ARCHIVE_EVERY_MS: '1s' }),
    };
    this.#outputs.push(startOnHosts(hosts, [server], directory, () => environment));
  }

  signal(server: number, name: NodeJS.Signals): void {
    for (const pid of this.hosts.processes(server))
      try {
        process.kill(pid, name);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
      }
  }

  async end(server: number, how: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    this.signal(server, how);
    while (this.hosts.processes(server).length > 0) await pause(50);
  }

  loseDisk(server: number): void {
    this.hasLostDisk = true;
    rmSync(this.#dataOf(server), { recursive: true, force: true });
  }

  /** The members that do not run. */
  ended(): readonly number[] {
    return [...this.members].filter((server) => this.hosts.processes(server).length === 0);
  }

  /** Whether every server is healthy, and has handed over its provisional and diverged writes. */
  async areSettled(): Promise<boolean> {
    const isSettled = async (node: string): Promise<boolean> => {
      const status = await this.#get<{ status: string }>(node, '/system/status');
      const left = await this.#get<Record<string, number>>(node, `/cluster/nodes/${node}/drain/status`);
      return (
        status?.status === 'healthy' && left?.['entries_set_aside'] === 0 && (left['provisional_writes'] ?? 0) === 0
      );
    };
    return (await Promise.all(this.nodes().map(isSettled))).every(Boolean);
  }

  /** The nodes that have a replica, by space, the primary first. Undefined if the server does not answer. */
  async replicas(asked = [...this.members][0]!): Promise<ReadonlyMap<string, readonly string[]> | undefined> {
    type Placed = { readonly space_id: string; readonly primary_node: string; readonly replica_nodes: string[] };
    const placed = await this.#get<{ spaces: readonly Placed[] }>(nameOf(asked), '/cluster/spaces');
    return placed && new Map(placed.spaces.map((each) => [each.space_id, [each.primary_node, ...each.replica_nodes]]));
  }

  async #get<Body>(node: string, path: string): Promise<Body | undefined> {
    const asked = await ask<Body>(this.urlOf(node), 'GET', path);
    return asked.outcome === 'ok' ? asked.result.body : undefined;
  }

  #dataOf(server: number): string {
    return join(this.#options.directory, `${server}`);
  }
}

/** Without its zeros, so that text in UTF-16 is found too. Empty for a directory, or a file that has just been deleted. */
function textOf(file: string): string {
  try {
    return readFileSync(file, 'latin1').replace(/\0+/g, '');
  } catch (error) {
    if (['EISDIR', 'ENOENT', 'ENXIO'].includes((error as NodeJS.ErrnoException).code ?? '')) return '';
    throw error;
  }
}
