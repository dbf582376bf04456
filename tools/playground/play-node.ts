import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { Agent } from 'node:http';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fromSource } from '../e2e/harness/server-process.js';

const root = resolve(import.meta.dirname, '../..');
const command = [
  fromSource,
  '--import',
  new URL('cut-off.mjs', import.meta.url).href,
  join(root, 'apps/server/src/main.ts'),
  'start',
];

export interface PlayNodeOptions {
  readonly name: string;
  readonly directory: string;
  readonly ports: { readonly http: number; readonly grpc: number; readonly swim: number };
  readonly env: NodeJS.ProcessEnv;
  /** Receives what the node prints. */
  readonly onOutput: (text: string) => void;
}

/** What the playground did to a node. `starting`: it does not answer yet. */
export type PlayState = 'starting' | 'running' | 'paused' | 'cut off' | 'stopped';

export const actions = ['stop', 'pause', 'cut-off', 'heal'] as const;
type Action = (typeof actions)[number];

/** A node as a process of this machine, which can be broken and healed. */
export class PlayNode {
  readonly name: string;
  readonly url: string;
  /** For requests that are passed on to it. It is closed when the node can no longer answer them. */
  agent = new Agent();
  readonly #options: PlayNodeOptions;
  #child: ChildProcess;
  #state: PlayState = 'starting';

  constructor(options: PlayNodeOptions) {
    this.#options = options;
    this.name = options.name;
    this.url = `http://127.0.0.1:${options.ports.http}`;
    this.#child = this.#start();
  }

  get state(): PlayState {
    return this.#state;
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Does what a button of the page says. Does nothing if the node is in no state for it. */
  act(action: Action): void {
    if (action === 'heal') return this.#heal();
    if (this.#state !== 'running') return;
    if (action === 'stop') return this.stop();
    if (action === 'pause') this.#child.kill('SIGSTOP');
    else this.#child.send({ cutOff: true });
    this.#become(action === 'pause' ? 'paused' : 'cut off');
  }

  /** Lets the node finish its work, and resolves when its process has ended. */
  async end(): Promise<void> {
    if (this.#hasEnded()) return;
    const ended = once(this.#child, 'exit');
    this.stop();
    await ended;
  }

  stop(): void {
    this.#child.kill('SIGTERM');
    // A process that was paused receives no other signal before this one.
    if (this.#state === 'paused') this.#child.kill('SIGCONT');
  }

  #heal(): void {
    if (this.#state === 'stopped') {
      this.#become('starting');
      this.#child = this.#start();
      return;
    }
    if (this.#state === 'paused') this.#child.kill('SIGCONT');
    else if (this.#state === 'cut off') this.#child.send({ cutOff: false });
    else return;
    this.#become('running');
  }

  #start(): ChildProcess {
    const { name, directory, ports, env, onOutput } = this.#options;
    const flags = {
      'node-id': name,
      'data-dir': directory,
      'http-port': ports.http,
      'grpc-port': ports.grpc,
      'swim-port': ports.swim,
    };
    const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, `${value}`]);
    const child = spawn(process.execPath, [...command, ...args], {
      cwd: root,
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    for (const stream of [child.stdout!, child.stderr!]) stream.setEncoding('utf8').on('data', onOutput);
    child.once('exit', (code, signal) => {
      onOutput(`stopped (${signal ?? code})`);
      this.#become('stopped');
    });
    void this.#answers();
    return child;
  }

  /** Waits until the node answers, or until its process has ended. */
  async #answers(): Promise<void> {
    while (this.#state === 'starting') {
      await pause(250);
      const response = await fetch(`${this.url}/livez`, { signal: AbortSignal.timeout(2_000) }).catch(() => undefined);
      if (response?.ok === true && this.#state === 'starting') this.#become('running');
    }
  }

  #become(state: PlayState): void {
    this.#state = state;
    if (state === 'running') return;
    this.agent.destroy();
    this.agent = new Agent();
  }

  #hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }
}
