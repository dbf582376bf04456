/**
 * A machine of its own for the commands of one page: a shell in new namespaces of Linux. Addresses, ports and paths
 * are those of the page, and nothing outside is changed. Everything that runs in it ends with it.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { createInterface, type Interface } from 'node:readline';
import type { Readable } from 'node:stream';
import { shellLine } from '../cookbook/shell-lines.js';
import { endWithThisProcess } from '../harness/end-with-this-process.js';
import { engramCommand, type Program } from '../harness/server-process.js';

const root = resolve(import.meta.dirname, '../../..');
const namespaces = [
  ...(process.getuid?.() === 0 ? [] : ['--user', '--map-root-user']),
  ...['--net', '--mount', '--pid', '--mount-proc', '--fork', '--kill-child'],
];

export interface Outcome {
  /** What the commands wrote to both streams. */
  readonly output: string;
  /** The exit codes other than 0, by line of the page. */
  readonly failed: ReadonlyMap<number, number>;
}

export class World {
  /** Logs of the nodes and output of the commands. Kept unless {@link remove} is called. */
  readonly directory = mkdtempSync(join(tmpdir(), 'engram-runbooks-'));
  readonly #shell: ChildProcess;
  readonly #reports: Interface;
  readonly #ended: Promise<unknown>;
  #blocks = 0;

  constructor(from: Program) {
    const program = shellLine([process.execPath, ...engramCommand(from)]);
    const [clone, commands] = [join(this.directory, 'clone'), join(this.directory, 'bin')];
    for (const directory of [clone, commands]) mkdirSync(directory);
    writeFileSync(join(commands, 'engram'), `#!/bin/sh\nexec ${program} "$@"\n`, { mode: 0o755 });
    // The reader stands in a clone, and what the commands write does not land in this one.
    for (const name of readdirSync(root))
      if (name === 'deployments') cpSync(join(root, name), join(clone, name), { recursive: true });
      else if (!['.git', 'data'].includes(name)) symlinkSync(join(root, name), join(clone, name));
    this.#shell = spawn('unshare', [...namespaces, 'bash', '--noprofile', '--norc'], {
      cwd: clone,
      stdio: ['pipe', 'ignore', 'ignore', 'pipe'],
      env: {
        PATH: `${commands}:${process.env['PATH']}`,
        HOME: this.directory,
        WORLD: this.directory,
        LANG: 'C.UTF-8',
        NODE_ENV: 'production',
      },
    });
    endWithThisProcess(this.#shell);
    this.#ended = new Promise((settle) => this.#shell.once('close', settle));
    this.#reports = createInterface(this.#shell.stdio[3] as Readable);
  }

  /** Resolves when the machine can be used. */
  async open(): Promise<void> {
    await this.setUp(join(import.meta.dirname, 'world.sh'), 10_000);
  }

  /** Runs a file of commands of which none may fail. */
  async setUp(file: string, limitMs: number): Promise<void> {
    const { output, failed } = await this.run(readFileSync(file, 'utf8'), 1, limitMs);
    if (failed.size > 0) throw new Error(`line ${[...failed.keys()].join(', ')} of ${file} failed:\n${output}`);
  }

  /**
   * Runs commands in the same shell as those before.
   *
   * @param line the line of the page on which they begin
   * @throws Error with the output so far if they do not end in time
   */
  async run(script: string, line: number, limitMs: number): Promise<Outcome> {
    const file = join(this.directory, `${(this.#blocks += 1)}`);
    const failed = new Map<number, number>();
    const done = new Promise<boolean>((settle) => {
      const limit = setTimeout(() => settle(false), limitMs);
      this.#reports.removeAllListeners().on('line', (report) => {
        const [, at, code] = /^failed (\d+) (\d+)$/.exec(report) ?? [];
        if (at !== undefined) failed.set(Number(at), Number(code));
        if (report !== 'done') return;
        clearTimeout(limit);
        settle(true);
      });
    });
    // The commands have the line numbers of the page.
    writeFileSync(`${file}.sh`, `${'\n'.repeat(line - 1)}${script}\n:\n`);
    this.#shell.stdin!.write(`{ source ${file}.sh; } >${file}.out 2>&1 </dev/null\necho done >&3\n`);
    const isDone = await done;
    const output = readFileSync(`${file}.out`, 'utf8');
    if (!isDone) throw new Error(`the commands did not end within ${limitMs / 1_000} s. They said:\n${output}`);
    return { output, failed };
  }

  /** Ends everything that runs in it. */
  async close(): Promise<void> {
    this.#shell.kill('SIGKILL');
    await this.#ended;
    // Containers have control groups below one with the name of this machine.
    spawnSync('find', ['/sys/fs/cgroup', '-depth', '-type', 'd', '-path', `*/${basename(this.directory)}*`, '-delete']);
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Why no such machine can be made; undefined if one can. Even root may not be allowed to, so this tries it. */
export function missingWorld(): string | undefined {
  const tried = spawnSync('unshare', [...namespaces, 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt'], { encoding: 'utf8' });
  if (tried.status === 0) return undefined;
  return `The commands need namespaces of Linux: ${tried.error?.message ?? tried.stderr.trim()}`;
}
