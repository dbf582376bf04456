/** The servers of one system in the comparison with other systems, Engram or another one. */
import type { Target } from '../node-cost.js';
import type { WriteKind } from '../write-series.js';

export interface PeerServer extends Target {
  /** Ends the server at once, as `kill -9` does. Only Engram also takes another signal. */
  kill(signal?: NodeJS.Signals): Promise<unknown>;
}

/** How the servers of a system are started, and what they are asked. */
export interface PeerSystem {
  readonly name: string;
  readonly servers: number;
  readonly writes: WriteKind;
  /** Starts a server, or starts it again at the same address and with its data. */
  start(at: number): Promise<PeerServer>;
  /** Resolves when every server can accept writes and has all data. */
  settled(servers: readonly PeerServer[]): Promise<unknown>;
  /** A server whose death stops writes, and the writes that it stops. Other turns may have other answers. */
  victim(servers: readonly PeerServer[], turn: number): Promise<Victim>;
}

export interface Victim {
  readonly at: number;
  readonly writes: WriteKind;
}

export class PeerCluster {
  readonly system: PeerSystem;
  readonly #servers: PeerServer[];
  readonly #killed = new Set<number>();

  static async start(system: PeerSystem): Promise<PeerCluster> {
    const servers = await Promise.all(Array.from({ length: system.servers }, (_, at) => system.start(at)));
    await system.settled(servers);
    return new PeerCluster(system, servers);
  }

  private constructor(system: PeerSystem, servers: PeerServer[]) {
    this.system = system;
    this.#servers = servers;
  }

  get servers(): readonly PeerServer[] {
    return this.#servers;
  }

  victim(turn: number): Promise<Victim> {
    return this.system.victim(this.#servers, turn);
  }

  async kill(at: number, signal?: NodeJS.Signals): Promise<void> {
    this.#killed.add(at);
    await this.#servers[at]!.kill(signal);
  }

  /** Resolves when the servers that were killed have their data again and all of them can accept writes. */
  async restartKilled(): Promise<void> {
    await Promise.all([...this.#killed].map(async (at) => (this.#servers[at] = await this.system.start(at))));
    this.#killed.clear();
    await this.system.settled(this.#servers);
  }

  async close(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.kill()));
  }
}
