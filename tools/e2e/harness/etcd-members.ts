/** A real etcd of three members on loopback, whose members are killed, paused and started again. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { request } from 'undici';
import { freePorts } from './free-ports.js';
import { startEtcdMember, type LocalServer } from './local-servers.js';

export class EtcdMembers {
  readonly endpoints: readonly string[];
  readonly #directory: string;
  readonly #start: (at: number) => Promise<LocalServer>;
  readonly #members: LocalServer[] = [];

  static async start(): Promise<EtcdMembers> {
    const ports = await freePorts(6);
    const members = new EtcdMembers(ports);
    members.#members.push(...(await Promise.all([0, 1, 2].map((at) => members.#start(at)))));
    return members;
  }

  private constructor(ports: readonly number[]) {
    const names = ['one', 'two', 'three'];
    const peerPorts = Object.fromEntries(names.map((name, at) => [name, ports[3 + at]!]));
    this.endpoints = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
    this.#directory = mkdtempSync(join(tmpdir(), 'engram-etcd-'));
    this.#start = (at) =>
      startEtcdMember({
        name: names[at]!,
        dataDirectory: join(this.#directory, names[at]!),
        clientPort: ports[at]!,
        peerPorts,
      });
  }

  /** The number of the member that leads the others. Asks those that are neither killed nor paused. */
  async leader(untilMs = performance.now() + 60_000): Promise<number> {
    for (const endpoint of this.endpoints) {
      const status = await request(`http://${endpoint}/v3/maintenance/status`, {
        method: 'POST',
        body: '{}',
        signal: AbortSignal.timeout(2_000),
      })
        .then(({ body }) => body.json() as Promise<{ leader?: string; header: { member_id: string } }>)
        .catch(() => undefined);
      if (status?.leader === status?.header.member_id && status?.leader !== undefined)
        return this.endpoints.indexOf(endpoint);
    }
    if (performance.now() > untilMs) throw new Error('no member of etcd leads');
    // A member that returns from a pause can force an election.
    await pause(100);
    return this.leader(untilMs);
  }

  async kill(...which: readonly number[]): Promise<void> {
    await Promise.all(which.map((at) => this.#members[at]!.stop()));
  }

  /** Starts killed members again, with their data. */
  async restart(...which: readonly number[]): Promise<void> {
    await Promise.all(which.map(async (at) => (this.#members[at] = await this.#start(at))));
  }

  signal(at: number, signal: 'SIGSTOP' | 'SIGCONT'): void {
    process.kill(this.#members[at]!.pid, signal);
  }

  async close(): Promise<void> {
    await this.kill(0, 1, 2);
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
