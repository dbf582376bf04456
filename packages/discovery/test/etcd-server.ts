import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { closedPort } from './scripted-server.js';

/** The etcd program for the tests. `ETCD_BIN` replaces the one in `PATH`. */
const binary = process.env['ETCD_BIN'] ?? 'etcd';
const version = /etcd Version: (\S+)/.exec(String(spawnSync(binary, ['--version']).stdout ?? ''))?.[1];

/** Why tests with a real etcd are skipped; undefined if they run. */
export const etcdMissing =
  version === undefined
    ? `etcd is not installed (looked for "${binary}"; Debian: apt-get install etcd-server)`
    : undefined;

/** Servers to kill if the test run is interrupted. */
const running = new Set<ChildProcess>();
process.once('exit', () => running.forEach((child) => child.kill('SIGKILL')));

/** A real etcd on loopback with its own data directory. Restarts keep the data, and `wipe` deletes it. */
export class EtcdServer implements AsyncDisposable {
  readonly port: number;
  readonly #peerPort: number;
  readonly #arguments: readonly string[];
  readonly #scheme: 'http' | 'https';
  #directory = mkdtempSync(join(tmpdir(), 'engram-etcd-'));
  #process: ChildProcess | undefined;

  private constructor(port: number, peerPort: number, scheme: 'http' | 'https', extra: readonly string[]) {
    this.port = port;
    this.#peerPort = peerPort;
    this.#scheme = scheme;
    this.#arguments = extra;
  }

  static async start(
    options: { readonly certFile?: string; readonly keyFile?: string; readonly clientCaFile?: string } = {},
  ): Promise<EtcdServer> {
    const { certFile, keyFile, clientCaFile } = options;
    const tls = certFile !== undefined && keyFile !== undefined ? ['--cert-file', certFile, '--key-file', keyFile] : [];
    if (clientCaFile !== undefined) tls.push('--client-cert-auth', '--trusted-ca-file', clientCaFile);
    const server = new EtcdServer(await closedPort(), await closedPort(), tls.length > 0 ? 'https' : 'http', tls);
    await server.up();
    return server;
  }

  /** Three members of one cluster. */
  static async startThree(): Promise<EtcdServer[]> {
    const peerPorts = [await closedPort(), await closedPort(), await closedPort()];
    const cluster = peerPorts.map((port) => `m${port}=http://127.0.0.1:${port}`).join();
    return await Promise.all(
      peerPorts.map(async (port) => {
        // Of two equal flags, the later one counts.
        const flags = ['--name', `m${port}`, '--initial-cluster', cluster, '--election-timeout', '1000'];
        const member = new EtcdServer(await closedPort(), port, 'http', flags);
        await member.up();
        return member;
      }),
    );
  }

  /** Adds a learner to the cluster of this single member. */
  async addLearner(): Promise<EtcdServer> {
    // A member exits if it joins before the cluster has decided on its version.
    await expect.poll(() => this.#versions(), { timeout: 20_000 }).not.toContain('not_decided');
    const peerPort = await closedPort();
    const peer = `http://127.0.0.1:${peerPort}`;
    await this.ask('cluster/member/add', { peerURLs: [peer], isLearner: true });
    const cluster = `test=http://127.0.0.1:${this.#peerPort},learner=${peer}`;
    const flags = ['--name', 'learner', '--initial-cluster', cluster, '--initial-cluster-state', 'existing'];
    const learner = new EtcdServer(await closedPort(), peerPort, 'http', flags);
    await learner.up();
    return learner;
  }

  async #versions(): Promise<string> {
    const response = await fetch(`http://${this.address}/version`);
    return await response.text();
  }

  /** Stops the process. Its connections stay open, and it accepts new ones. */
  hang(): void {
    this.#process?.kill('SIGSTOP');
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  /** Starts etcd on the same ports. Resolves when it is ready. */
  async up(): Promise<void> {
    const client = `${this.#scheme}://${this.address}`;
    const peer = `http://127.0.0.1:${this.#peerPort}`;
    const child = spawn(
      binary,
      [
        ...['--name', 'test', '--data-dir', this.#directory, '--log-level', 'info', '--logger', 'zap'],
        ...['--listen-client-urls', client, '--advertise-client-urls', client],
        ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer, '--initial-cluster', `test=${peer}`],
        // The minimum duration of a lease is one and a half election timeouts, so short elections keep the tests
        // short.
        ...['--heartbeat-interval', '20', '--election-timeout', '200'],
        ...this.#arguments,
      ],
      { stdio: ['ignore', 'ignore', 'pipe'], env: { ...process.env, ETCD_UNSUPPORTED_ARCH: process.arch } },
    );
    this.#process = child;
    running.add(child);
    child.once('exit', () => running.delete(child));
    let log = '';
    await new Promise<void>((resolve, reject) => {
      child.stderr.setEncoding('utf8').on('data', (part: string) => {
        log = (log + part).slice(-20_000);
        if (
          log.includes('serving client traffic') ||
          log.includes('serving insecure client requests') ||
          log.includes('serving client requests')
        )
          resolve();
      });
      child.on('error', reject);
      child.on('exit', (code) => reject(new Error(`etcd ended with ${code} before it served:\n${log}`)));
    });
  }

  /** Kills etcd without a shutdown, like a power failure. */
  async down(): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (child === undefined || child.exitCode !== null) return;
    await new Promise((resolve) => {
      child.once('exit', resolve);
      child.kill('SIGKILL');
    });
  }

  /** Deletes all data. Call it only while etcd is stopped. */
  wipe(): void {
    rmSync(this.#directory, { recursive: true, force: true });
    this.#directory = mkdtempSync(join(tmpdir(), 'engram-etcd-'));
  }

  /** Sends a request to the gateway, like an operator with curl. */
  async ask(path: string, body: object, token?: string): Promise<Record<string, unknown>> {
    const response = await fetch(`http://${this.address}/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
      ...(token === undefined ? {} : { headers: { authorization: token } }),
    });
    return (await response.json()) as Record<string, unknown>;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.down();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
