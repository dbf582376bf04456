import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { endWithThisProcess } from './end-with-this-process.js';

/** For what hangs. A busy machine needs far longer than any page promises. */
const limitMs = 120_000;

/** A running program and what it has printed, as a reader of the docs sees it. */
export class Terminal {
  readonly process: ChildProcess;
  /** The exit code, or the signal that ended it. */
  readonly ended: Promise<number | string>;
  /** Both streams. */
  output = '';
  stdout = '';
  #hasEnded = false;

  constructor(command: string, args: readonly string[], options: SpawnOptions = {}) {
    this.process = spawn(command, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
    endWithThisProcess(this.process);
    const { stdout, stderr } = this.process;
    for (const stream of [stdout!, stderr!]) stream.setEncoding('utf8').on('data', (text) => (this.output += text));
    stdout!.on('data', (text) => (this.stdout += text));
    this.process.once('error', ({ message }) => (this.output += message));
    this.ended = new Promise((settle) => this.process.once('close', (code, signal) => settle(code ?? signal!)));
    void this.ended.then(() => (this.#hasEnded = true));
  }

  /** The complete lines of the output. */
  get lines(): string[] {
    return this.output.split(/\r?\n/).slice(0, -1);
  }

  /** @throws Error with the output, if the program ends or hangs before it prints the text */
  async prints(text: string): Promise<void> {
    for (const began = performance.now(); !this.output.includes(text); await pause(20))
      if (this.#hasEnded || performance.now() - began > limitMs)
        throw new Error(`${this.process.spawnargs.join(' ')} did not print "${text}":\n${this.output}`);
  }

  /** Waits for the banner of `engram start`, and returns the URL in it. */
  async banner(): Promise<string> {
    await this.prints('  status ');
    return /http:\/\/[\d.:]+/.exec(this.stdout)![0];
  }

  kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<number | string> {
    this.process.kill(signal);
    return this.ended;
  }
}
