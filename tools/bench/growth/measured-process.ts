import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { schedulerSeconds } from '../process-facts.js';

/** A Node.js process with `probe.mjs`. It ends with this one. */
export class MeasuredProcess {
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;

  constructor(argv: readonly string[], env: NodeJS.ProcessEnv = process.env) {
    const probe = `--import=${new URL('probe.mjs', import.meta.url).href}`;
    // V8 would shrink the heap once after each load, which is no cost of being idle.
    this.#child = spawn(process.execPath, ['--expose-gc', '--no-memory-reducer', probe, ...argv], {
      env,
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    this.#ended = once(this.#child, 'exit');
  }

  /** Of all threads, so far. */
  get cpuMs(): number {
    return 1_000 * schedulerSeconds(this.#child.pid!).running;
  }

  /** To files and sockets, so far. */
  get writtenBytes(): number {
    return Number(/^wchar: (\d+)/m.exec(readFileSync(`/proc/${this.#child.pid}/io`, 'utf8'))![1]);
  }

  /** The most resident memory so far. */
  get peakBytes(): number {
    return 1_024 * Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${this.#child.pid}/status`, 'utf8'))![1]);
  }

  /** One command at a time. */
  ask<Answer>(command: string, argument?: unknown): Promise<Answer> {
    this.#child.send([command, argument]);
    return this.answer();
  }

  async answer<Answer>(): Promise<Answer> {
    const [[answer]] = await Promise.race([
      once(this.#child, 'message'),
      this.#ended.then(() => Promise.reject(new Error('a measured process has ended'))),
    ]);
    return answer as Answer;
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
}
