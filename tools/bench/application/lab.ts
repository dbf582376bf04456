/** The processes of a benchmark inside an application. They run the built packages, without the loader of this one. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { generateKey } from '@engram/swim';
import { within } from '../../e2e/durability/drill-cluster.js';
import { endWithThisProcess } from '../../e2e/harness/end-with-this-process.js';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { root } from '../../e2e/releases/releases.js';
import { complaintAboutBuild } from '../build-check.js';
import { schedulerSeconds } from '../process-facts.js';

/** How a process reaches its store: a URL of Redis or etcd, or options of `openCluster`. */
export type Backend = string | { readonly peers?: string; readonly key?: string; readonly directory?: string };

export interface Servers<Reached extends Backend = Backend> {
  readonly backend: Reached;
  readonly servers: readonly ChildProcess[];
}

const programs = {
  contender: '../locks/contender.ts',
  site: 'site.ts',
  store: '../store/service.ts',
};

export class Lab {
  /** Added to the environment of each further process. */
  env: NodeJS.ProcessEnv = {};
  readonly #scratch = mkdtempSync(join(tmpdir(), 'engram-bench-'));
  readonly #programs = join(root, '.cache/application-bench');
  readonly #children: ChildProcess[] = [];

  constructor() {
    const complaint = complaintAboutBuild(['packages/cluster']);
    if (complaint) throw new Error(complaint);
    if (spawnSync('redis-server', ['--version']).error)
      throw new Error('install redis-server, as .ci/install-programs does');
    mkdirSync(this.#programs, { recursive: true });
    buildSync({
      absWorkingDir: import.meta.dirname,
      entryPoints: programs,
      bundle: true,
      packages: 'external',
      platform: 'node',
      format: 'esm',
      outdir: this.#programs,
      outExtension: { '.js': '.mjs' },
    });
    process.once('exit', () => rmSync(this.#scratch, { recursive: true, force: true, maxRetries: 5 }));
  }

  directory(): string {
    return mkdtempSync(join(this.#scratch, 'data-'));
  }

  start(program: keyof typeof programs, backend: Backend): ChildProcess {
    return this.#spawn([process.execPath, join(this.#programs, `${program}.mjs`), JSON.stringify(backend)], true);
  }

  /** A primary with two asynchronous replicas, which all sync once a second, or else each write. */
  async redis(how?: 'synced'): Promise<Servers<string>> {
    const ports = (await freePorts(3)).map(String);
    const flags = ['--bind', '127.0.0.1', '--save', '', '--appendonly', 'yes', '--repl-diskless-sync-delay', '0'];
    if (how === 'synced') flags.push('--appendfsync', 'always', '--auto-aof-rewrite-percentage', '0');
    const servers = ports.map((port, at) =>
      this.#spawn([
        'redis-server',
        '--port',
        port,
        ...flags,
        ...(at > 0 ? ['--replicaof', '127.0.0.1', ports[0]!] : []),
      ]),
    );
    const info = (): string => String(spawnSync('redis-cli', ['-p', ports[0]!, 'info', 'replication']).stdout);
    await within(60_000, 'Redis has no replicas', async () => info().match(/state=online/g)?.length === 2);
    return { backend: `redis://127.0.0.1:${ports[0]}`, servers };
  }

  async peers(count = 3): Promise<{ readonly peers: string; readonly key: string }> {
    return { peers: (await freePorts(count)).map((port) => `127.0.0.1:${port}`).join(), key: generateKey() };
  }

  async plainNodes(count = 3): Promise<Servers> {
    const backend = await this.peers(count);
    const command = [process.execPath, join(root, 'packages/cluster/dist/open/command/main.js'), 'node', '--directory'];
    const env = { PEERS: backend.peers, CLUSTER_KEY: backend.key };
    return {
      backend,
      servers: Array.from({ length: count }, () => this.#spawn([...command, this.directory()], false, env)),
    };
  }

  async endAll(): Promise<void> {
    await Promise.all(this.#children.splice(0).reverse().map(end));
  }

  #spawn([command, ...args]: readonly string[], talks = false, env: NodeJS.ProcessEnv = {}): ChildProcess {
    const child = spawn(command!, args, {
      cwd: this.directory(),
      env: { ...process.env, NODE_ENV: 'production', ...this.env, ...env },
      stdio: talks ? ['ignore', 'inherit', 'inherit', 'ipc'] : 'ignore',
    });
    endWithThisProcess(child);
    this.#children.push(child);
    return child;
  }
}

export const end = async (child: ChildProcess): Promise<unknown> => child.kill('SIGKILL') && once(child, 'exit');

export const cpuMsOf = (processes: readonly Pick<ChildProcess, 'pid'>[]): number =>
  processes.reduce((sum, { pid }) => sum + 1_000 * schedulerSeconds(pid!).running, 0);
