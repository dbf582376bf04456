/** Drives a process of `runner.mjs`, and replaces it when a mutant has made it hang, crash or grow. */
import { fork, type ChildProcess } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { availableParallelism, loadavg } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Run } from './search.js';

interface Cost {
  readonly ms: number;
  readonly reached: readonly number[];
}

/** What the tests of a file do without mutants. `setup` is all that happens outside them. */
export interface Survey {
  readonly setup: Cost;
  readonly tests: readonly (Cost & { readonly id: string })[];
  readonly failures: readonly string[];
}

/** Tests of one file that run together. */
export interface Batch extends Cost {
  readonly file: string;
  readonly ids: readonly string[];
}

const MAX_RSS = 1.5 * 2 ** 30;
const LOADING_MS = 15_000;
const SURVEY_MS = 120_000;
const STOPPED = 'the process hangs or has crashed';

/** A test that times out on a busy machine would count as having noticed its mutant. */
const stretched = (ms: number): number => ms * Math.max(1, loadavg()[0]! / availableParallelism());

export class TestProcess {
  readonly #sandbox: string;
  readonly #switches: number;
  #child: ChildProcess | undefined;

  constructor(sandbox: string, switches: number) {
    this.#sandbox = sandbox;
    this.#switches = switches;
  }

  async survey(file: string): Promise<Survey> {
    const survey = await this.#ask<Survey>({ file }, stretched(SURVEY_MS));
    return survey ?? { setup: { ms: 0, reached: [] }, tests: [], failures: [STOPPED] };
  }

  async run({ file, ids, ms }: Batch, active: readonly number[]): Promise<Run> {
    // A run without mutants may be the one that warms a new process up.
    const timeoutMs = (active.length === 0 ? 10_000 : 400) + stretched(50 + 3 * ms);
    return (await this.#ask<Run>({ file, ids, active }, timeoutMs)) ?? { failure: STOPPED, reached: active };
  }

  /** The next request starts another process. */
  stop(): void {
    this.#child?.kill('SIGKILL');
    this.#child = undefined;
  }

  #ask<Result>(request: object, timeoutMs: number): Promise<Result | undefined> {
    const running = this.#child?.connected ? this.#child : undefined;
    const child = (this.#child = running ?? this.#start());
    return new Promise((resolve) => {
      const end = (result?: Result, rss = Infinity): void => {
        clearTimeout(watchdog);
        child.removeAllListeners('message').removeAllListeners('exit');
        if (rss > MAX_RSS) this.stop();
        resolve(result);
      };
      let watchdog = setTimeout(end, stretched(LOADING_MS));
      // If sending fails, the process has exited.
      const send = (): boolean => child.send({ ...request, timeoutMs }, () => {});
      child.on('exit', () => end());
      child.on('message', ({ mutate, result, rss }: { mutate?: string; result: Result; rss: number }) => {
        if (mutate === 'ready') send();
        if (mutate === 'ended') end(result, rss);
        if (mutate !== 'started') return;
        clearTimeout(watchdog);
        // A test can time out, and then the hook that cleans up after it.
        watchdog = setTimeout(end, 2 * timeoutMs + 1_000);
      });
      if (running) send();
    });
  }

  #start(): ChildProcess {
    const home = mkdtempSync(`${this.#sandbox}-`);
    const folders = Object.fromEntries(['HOME', 'USERPROFILE', 'TMPDIR', 'TEMP'].map((name) => [name, home]));
    return fork(join(import.meta.dirname, 'runner.mjs'), [String(this.#switches)], {
      cwd: this.#sandbox,
      env: { PATH: process.env['PATH'], TEST_TIER: 'quick', ...folders },
      execArgv: [
        '--min-semi-space-size=32',
        '--max-old-space-size=2048',
        '--single-threaded-gc',
        '--conditions=@engram/source',
        `--import=${pathToFileURL(join(this.#sandbox, 'tools/workspace/typescript.mjs')).href}`,
      ],
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
  }
}
