/** Runs programs with a scratch home, and without the environment of the caller. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { appendFileSync, closeSync, mkdirSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';

export const root = join(import.meta.dirname, '../../..');

export type Environment = Record<string, string>;

export class Programs {
  readonly home: string;
  readonly #logs: string;
  readonly #env: Environment;

  constructor(home: string, logs: string) {
    this.home = home;
    this.#logs = logs;
    this.#env = { HOME: home, PATH: `${home}/bin:${process.env['PATH']}` };
    mkdirSync(logs, { recursive: true });
  }

  /** Resolves with the output, and rejects unless the program succeeds. */
  async run(command: string, ...args: string[]): Promise<string> {
    return (await promisify(execFile)(command, args, { cwd: this.home, env: this.#env, timeout: 900_000 })).stdout;
  }

  /** Starts a program in the background. It ends with the namespace at the latest. */
  start(name: string, [command, ...args]: readonly string[], env: Environment = {}): ChildProcess {
    const log = openSync(this.logOf(name), 'a');
    // In a session of its own, it gets its own share of the CPU, as a container does.
    const child = spawn(command!, args, {
      detached: true,
      cwd: this.home,
      env: { ...this.#env, ...env },
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    return child;
  }

  logOf(name: string): string {
    return join(this.#logs, `${name}.log`);
  }

  /** Adds a line to `timeline.log`. */
  note(line: string): void {
    appendFileSync(this.logOf('timeline'), `${new Date().toISOString()} ${line}\n`);
  }
}

export async function until(what: string, holds: () => boolean | Promise<boolean>, seconds = 600): Promise<void> {
  for (const end = performance.now() + seconds * 1_000; !(await holds()); await sleep(250))
    if (performance.now() > end) throw new Error(`waited ${seconds} s for ${what}`);
}

export function isOk(url: string): Promise<boolean> {
  return fetch(url, { signal: AbortSignal.timeout(5_000) }).then(
    ({ ok }) => ok,
    () => false,
  );
}
