import { spawn, type ChildProcess } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { endWithThisProcess } from '../../e2e/harness/end-with-this-process.js';
import { freePorts } from '../../e2e/harness/free-ports.js';

const limitMs = 60_000;

/** Three processes with default options that all call `lead` for one name. */
export class LeadingNodes {
  readonly #options: readonly object[];
  readonly #children: ChildProcess[] = [];
  readonly #turns = new EventEmitter();
  #leader: number | undefined;

  static async start(directory: string): Promise<LeadingNodes> {
    const ports = (await freePorts(6)).map((port) => `127.0.0.1:${port}`);
    const seeds = ports.slice(0, 3);
    const nodes = new LeadingNodes(
      seeds.map((listen, at) => ({
        id: `node-${at}`,
        dataDirectory: join(directory, `${at}`),
        listen,
        listenPeers: ports[3 + at],
        join: seeds,
      })),
    );
    await Promise.all([nodes.#nextTurn(), ...seeds.map((_, at) => nodes.#start(at))]);
    return nodes;
  }

  private constructor(options: readonly object[]) {
    this.#options = options;
  }

  /** Kills the leader, and starts it again afterwards. Returns the time until another node leads, in milliseconds. */
  async takeover(): Promise<number> {
    const victim = this.#leader!;
    const killedAt = performance.now();
    await Promise.all([this.#nextTurn(), this.#kill(victim)]);
    const tookMs = performance.now() - killedAt;
    await this.#start(victim);
    return tookMs;
  }

  async close(): Promise<void> {
    await Promise.all(this.#children.map((_, at) => this.#kill(at)));
  }

  #nextTurn(): Promise<unknown> {
    return once(this.#turns, 'began', { signal: AbortSignal.timeout(limitMs) });
  }

  async #start(at: number): Promise<void> {
    const script = join(import.meta.dirname, 'lead-node.mjs');
    const child = spawn(process.execPath, [script, JSON.stringify(this.#options[at])], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    endWithThisProcess(child);
    this.#children[at] = child;
    const lines = createInterface(child.stdout).on('line', (line) => {
      if (!line.startsWith('leads ')) return;
      this.#leader = at;
      this.#turns.emit('began');
    });
    await once(lines, 'line', { signal: AbortSignal.timeout(limitMs) });
  }

  async #kill(at: number): Promise<void> {
    const child = this.#children[at]!;
    if (child.kill('SIGKILL')) await once(child, 'exit');
  }
}
