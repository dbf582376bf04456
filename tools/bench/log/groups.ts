import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { endWithThisProcess } from '../../e2e/harness/end-with-this-process.js';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { NatsClient } from './nats-client.js';

/** Servers by their index. */
export interface Roles {
  readonly primary: number;
  readonly follower: number;
}

const ids = ['a', 'b', 'c'];

/** Three servers that replicate the stream `entries`, and speak the protocol of NATS. */
export class Group {
  readonly name: string;
  readonly #ports: readonly number[];
  readonly #commands: readonly (readonly string[])[];
  readonly #children = new Map<number, ChildProcess>();

  constructor(name: string, ports: readonly number[], commands: readonly (readonly string[])[]) {
    this.name = name;
    this.#ports = ports;
    this.#commands = commands;
  }

  async start(): Promise<void> {
    for (const at of ids.keys()) this.launch(at);
    const stream = JSON.stringify({ name: 'entries', num_replicas: 3, storage: 'file' });
    await onceUp(() => this.withClient(0, (client) => client.request('$JS.API.STREAM.CREATE.entries', stream)));
  }

  launch(at: number): void {
    const [command, ...args] = this.#commands[at]!;
    const child = spawn(command!, args, { stdio: ['ignore', 'ignore', 'inherit'] });
    endWithThisProcess(child);
    this.#children.set(at, child);
  }

  async kill(at: number): Promise<void> {
    const child = this.#children.get(at);
    this.#children.delete(at);
    if (child?.kill('SIGKILL')) await once(child, 'exit');
  }

  async stop(): Promise<void> {
    await Promise.all(ids.map((_, at) => this.kill(at)));
  }

  /** Waits until the primary has two followers that have caught up. */
  roles(): Promise<Roles> {
    const ask = (at: number) => this.withClient(at, (client) => client.request('$JS.API.STREAM.INFO.entries', ''));
    return onceUp(async () => {
      const primary = ids.indexOf((await ask(0)).cluster?.leader ?? '');
      const followers = primary < 0 ? [] : ((await ask(primary)).cluster?.replicas ?? []);
      if (followers.filter(({ current }) => current).length !== 2)
        throw new Error(`${this.name} has no primary with two followers`);
      return { primary, follower: (primary + 1) % ids.length };
    });
  }

  async withClient<Result>(at: number, use: (client: NatsClient) => Promise<Result>): Promise<Result> {
    const client = await NatsClient.connect(this.#ports[at]!);
    return use(client).finally(() => client.close());
  }
}

export async function logGroup(root: string): Promise<Group> {
  const ports = await freePorts(6);
  const peers = Object.fromEntries(ids.map((id, at) => [id, `127.0.0.1:${ports[3 + at]}`]));
  const key = randomBytes(32).toString('base64');
  const commands = ids.map((name, at) => {
    const options = { port: ports[at], directory: join(root, name), name, peers, key, autoPromote: true };
    return [process.execPath, join(import.meta.dirname, 'replica.mjs'), JSON.stringify(options)];
  });
  return new Group('openLog', ports, commands);
}

export async function jetStreamGroup(root: string, sync: 'always' | '2m'): Promise<Group> {
  const ports = await freePorts(6);
  const routes = ports.slice(3).map((port) => `nats://127.0.0.1:${port}`);
  const commands = ids.map((id, at) => {
    const path = join(root, `nats-${sync}-${id}`);
    const config = {
      server_name: id,
      listen: `127.0.0.1:${ports[at]}`,
      jetstream: { store_dir: path, sync_interval: sync },
      cluster: { name: 'bench', listen: `127.0.0.1:${ports[3 + at]}`, routes },
    };
    writeFileSync(`${path}.conf`, JSON.stringify(config, undefined, 2));
    return ['nats-server', '--config', `${path}.conf`, '--log', `${path}.log`];
  });
  return new Group(sync === 'always' ? 'JetStream, sync always' : 'JetStream, sync every 2 minutes', ports, commands);
}

async function onceUp<Result>(attempt: () => Promise<Result>): Promise<Result> {
  const deadline = performance.now() + 30_000;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
    await sleep(200);
  }
}
