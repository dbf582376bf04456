/** What a user does first, with an installed `engram`. It uses only modules of Node, so that it runs wherever Node does. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';

export interface SmokeOptions {
  /** The arguments of Node that run `engram`. */
  readonly program: readonly string[];
  /** An empty directory for all files. */
  readonly scratch: string;
  readonly environment?: Readonly<Record<string, string>>;
  /** Is told each step that has passed. */
  readonly passed?: (step: string) => void;
}

interface Running {
  readonly child: ChildProcessWithoutNullStreams;
  readonly ended: Promise<unknown>;
  output(): string;
}

const memories = 20;
const waitMs = 180_000;

/** @throws at the first step that fails, with the output of its process. No process is left running. */
export async function smokeTest(options: SmokeOptions): Promise<void> {
  const smoke = new Smoke(options);
  try {
    await smoke.cluster(await smoke.singleNode());
    await smoke.agents();
  } finally {
    await smoke.killAll();
  }
}

class Smoke {
  readonly #options: SmokeOptions;
  readonly #root: string;
  readonly #running: Running[] = [];

  constructor(options: SmokeOptions) {
    this.#options = options;
    this.#root = join(options.scratch, 'Zoë and friends');
    mkdirSync(this.#root);
  }

  /** @returns the directory of a backup */
  async singleNode(): Promise<string> {
    const settings = { ENGRAM_BACKUP_DIRECTORY: join(this.#root, 'backups') };
    const first = await this.#startNode('single', [], settings);
    for (let number = 0; number < memories; number++)
      await call(`${first.url}/api/v1/memory`, { content: `Ship ${number} lies in the harbour` });
    this.#options.passed?.('a node starts and stores');

    const second = this.#spawn(this.#startArguments('single'));
    await this.#until(second, 'the second node ends', () => second.child.exitCode !== null);
    await second.ended;
    assert.match(second.output(), /is in use by another engram process/);
    this.#options.passed?.('a second process is refused');

    await kill(first);
    const again = await this.#startNode('single', [], settings);
    await expectShips(again.url);
    this.#options.passed?.('after kill -9 it starts and recalls everything');

    const copies = join(this.#root, 'copies');
    await this.#run('backup', 'create', '--url', again.url);
    await this.#run('backup', 'export', '--destination', copies, '--url', again.url);
    await call(`${again.url}/api/v1/shutdown`, {});
    await again.ended;
    assert.equal(again.child.exitCode, 0, again.output());
    this.#options.passed?.('a backup is made and copied, and the node stops gracefully');
    return join(copies, readdirSync(copies)[0]!);
  }

  async cluster(backup: string): Promise<void> {
    const { url, ...node } = await this.#startNode('member', ['--cluster-mode', 'distributed', '--swim-port', '0'], {
      ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '1',
      ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '16',
    });
    await this.#until(node, 'the cluster is ready', async () => (await fetch(`${url}/readyz`)).ok);
    await this.#run('restore', '--from', backup, '--url', url);
    await expectShips(url);
    await kill(node);
    this.#options.passed?.('a cluster of one node forms and restores the backup');
  }

  async agents(): Promise<void> {
    const agent = this.#spawn(['mcp', '--data-dir', join(this.#root, 'agents')]);
    const responses = createInterface(agent.child.stdout)[Symbol.asyncIterator]();
    const send = (message: object) => agent.child.stdin.write(`${JSON.stringify({ jsonrpc: '2.0', ...message })}\n`);
    let id = 0;
    const request = async (method: string, params: object): Promise<string> => {
      send({ id: ++id, method, params });
      const { done, value } = await responses.next();
      assert(done !== true, agent.output());
      return value;
    };
    // On a slow machine a call can end before the node has started, and says so.
    const answers = (name: string, given: object) => async () => {
      const response = await request('tools/call', { name, arguments: given });
      if (/still starting|deadline_exceeded/.test(response)) return false;
      assert.doesNotMatch(response, /"isError":true|"error":/);
      return true;
    };
    const clientInfo = { name: 'smoke', version: '1' };
    await request('initialize', { protocolVersion: '2025-06-18', capabilities: {}, clientInfo });
    send({ method: 'notifications/initialized' });
    await this.#until(agent, 'the agent stores', answers('remember', { content: 'The ferry leaves at nine' }));

    // The next node must replace a file that is being read, which Windows refuses until it is closed.
    const reader = await open(this.#accessFile());
    this.#killNodeOfAgents();
    const recalled = this.#until(agent, 'the agent recalls', answers('recall', { query: 'ferry' }));
    const isReplacing = () => statSync(`${this.#accessFile()}.new`, { throwIfNoEntry: false }) !== undefined;
    let isOver = false;
    void recalled.catch(() => undefined).then(() => (isOver = true));
    await this.#until(agent, 'the next node starts', () => isOver || isReplacing()).finally(() => reader.close());
    await recalled;
    assert.match(await request('tools/call', { name: 'recall', arguments: { query: 'ferry' } }), /leaves at nine/);
    this.#options.passed?.('an agent starts its node, and recalls after that was killed');
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#running.map(kill));
    if (statSync(this.#accessFile(), { throwIfNoEntry: false })) this.#killNodeOfAgents();
  }

  #accessFile(): string {
    return join(this.#root, 'agents', 'local-access.json');
  }

  #killNodeOfAgents(): void {
    const { pid } = JSON.parse(readFileSync(this.#accessFile(), 'utf8')) as { readonly pid: number };
    try {
      process.kill(pid, 'SIGKILL');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }

  #startArguments(name: string): string[] {
    return ['start', '--data-dir', join(this.#root, name), '--http-port', '0', '--grpc-port', '0'];
  }

  async #startNode(name: string, flags: readonly string[], settings: object): Promise<Running & { url: string }> {
    const node = this.#spawn([...this.#startArguments(name), ...flags], settings);
    await this.#until(node, 'the node prints its banner', () => node.output().includes('  status  '));
    return { ...node, url: /HTTP +(http:\S+)/.exec(node.output())![1]! };
  }

  async #run(...args: string[]): Promise<void> {
    const command = this.#spawn(args);
    await command.ended;
    assert.equal(command.child.exitCode, 0, `engram ${args.join(' ')}:\n${command.output()}`);
  }

  #spawn(args: readonly string[], settings: object = {}): Running {
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('ENGRAM_'));
    const child = spawn(process.execPath, [...this.#options.program, ...args], {
      env: { ...Object.fromEntries(inherited), ...this.#options.environment, ...settings },
      timeout: 3 * waitMs,
      killSignal: 'SIGKILL',
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += String(chunk)));
    const running = { child, ended: once(child, 'close'), output: () => output };
    this.#running.push(running);
    return running;
  }

  async #until({ child, output }: Running, what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    for (const began = performance.now(); !(await holds()); await pause(20)) {
      const isRunning = child.exitCode === null && child.signalCode === null;
      if (!isRunning || performance.now() - began > waitMs) throw new Error(`Expected that ${what}:\n${output()}`);
    }
  }
}

async function kill({ child, ended }: Running): Promise<void> {
  child.kill('SIGKILL');
  await ended;
}

async function call(url: string, body?: object): Promise<string> {
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(url, { ...(body && post), signal: AbortSignal.timeout(waitMs) });
  const text = await response.text();
  assert(response.ok, `${url} answered ${response.status}: ${text}`);
  return text;
}

async function expectShips(url: string): Promise<void> {
  const recalled = await call(`${url}/api/v1/recall?q=harbour&limit=100`);
  assert.equal(new Set(recalled.match(/Ship \d+ lies/g)).size, memories, recalled);
}
