import { after } from '@engram/kernel';
import { runAsync } from '@engram/kernel/node';
import { SimWorld } from '@engram/kernel/sim';
import type { DurableLog, DurableLogOptions } from '../../src/index.js';
import { LogHandle } from '../../src/node/log/log-handle.js';
import { settingsOf, type LogSettings } from '../../src/node/log/settings.js';
import { SimulatedFileSystem } from '../../src/testing/simulated-file-system.js';
import { slowFileSystem } from '../../src/testing/slow-file-system.js';
import { simulatedHost } from './simulated-host.js';

export const peers = { a: '10.0.0.1:7950', b: '10.0.0.2:7950', c: '10.0.0.3:7950' };
const key = Buffer.alloc(32).toString('base64');

/** One replica of a scripted story in virtual time. */
export class StagedReplica {
  files = new SimulatedFileSystem();
  syncMs = 1;
  /** How many connections it has opened. */
  dials = 0;
  log!: DurableLog;
  /** What the program does first. */
  opened: ((log: DurableLog) => unknown) | undefined;
  /** The texts that this process has read so far, and their entries. */
  texts: string[] = [];
  entries = [];
  /** The codes of the warnings of all its processes. */
  warnings: string[] = [];
  /** The options of the next start. */
  options: Partial<DurableLogOptions>;
  /** The settings by which the next start differs from today's release. */
  adjust: ((settings: LogSettings) => Partial<LogSettings>) | undefined;
  readonly name: string;
  readonly #world: SimWorld;
  readonly #node;
  #clock;

  constructor(world: SimWorld, name: string, options: Partial<DurableLogOptions>) {
    this.name = name;
    this.#world = world;
    this.options = options;
    const boot = (env) => {
      void this.#boot(env, this.options);
      return {};
    };
    this.#node = world.addNode(name, boot, { address: (options.peers ?? peers)[name] });
  }

  /** Begins a call. The function that it returns runs the world until that ends, and resolves to its result or its error. */
  begin(use: (log: DurableLog) => Promise<unknown>): () => Promise<unknown> {
    let outcome: unknown = 'pending';
    after(this.#clock, 0, async () => {
      outcome = await use(this.log).catch((error) => error);
    });
    return async () => {
      await runAsync(this.#world, { untilMs: this.#world.nowMs + 30_000, until: () => outcome !== 'pending' });
      return outcome;
    };
  }

  call(use: (log: DurableLog) => Promise<unknown>): Promise<unknown> {
    return this.begin(use)();
  }

  append(entry, options?): Promise<unknown> {
    return this.call((log) => log.append(entry, options));
  }

  get role(): string {
    return this.log.status().role;
  }

  kill(): void {
    this.#node.kill('process');
  }

  pause(ms: number): void {
    this.#node.pause(ms);
  }

  nextTurn(): Promise<void> {
    return new Promise((resolve) => after(this.#clock, 1, resolve));
  }

  copyDisk(): SimulatedFileSystem {
    return this.files.afterPowerCut(this.#world.random(`copy ${this.#world.nowMs}`));
  }

  async start(files = this.copyDisk()): Promise<void> {
    this.files = files;
    this.#node.restart();
    await runAsync(this.#world, { untilMs: this.#world.nowMs + 700 });
  }

  async #boot(env, options: Partial<DurableLogOptions>): Promise<void> {
    this.#clock = env.clock;
    this.texts = [];
    this.entries = [];
    const host = simulatedHost(
      env,
      slowFileSystem(this.files, env.clock, () => this.syncMs),
    );
    const settings = settingsOf({ directory: '/log', name: this.name, peers, key, host, ...options });
    const shipping = { ...settings.tuning.shipping, ringEntries: 8 };
    const tuning = { ...settings.tuning, shipping, wal: { layOutBytes: 2_048 } };
    const connect = (address, node) => {
      this.dials++;
      return settings.sockets.connect(address, node);
    };
    const sockets = { ...settings.sockets, connect };
    const staged = { ...settings, tuning, sockets, warn: (code) => this.warnings.push(code) };
    this.log = await LogHandle.open({ ...staged, ...this.adjust?.(staged) });
    this.opened?.(this.log);
    await this.#read().catch(() => undefined);
  }

  async #read(): Promise<void> {
    for await (const entry of this.log.follow()) {
      this.texts.push(entry.bytes.toString());
      this.entries.push(entry);
    }
  }
}

/** Three replicas with links of 1 ms, which have yet to meet. */
export function newReplicas(options: Partial<DurableLogOptions> = {}, optionsOfC = options) {
  const world = new SimWorld({ seed: 1, link: { delay: 1 } });
  const [a, b, c] = Object.keys(peers).map(
    (name) => new StagedReplica(world, name, name === 'c' ? optionsOfC : options),
  );
  const wait = (ms: number, until?: () => boolean) => runAsync(world, { untilMs: world.nowMs + ms, until });
  const cutOff = ({ name }: StagedReplica): void =>
    world.network.partition([[name], Object.keys(peers).filter((other) => other !== name)]);
  return { world, network: world.network, a, b, c, wait, cutOff };
}

/** The same once `a` is the primary, and all have the entry `one`. */
export async function threeReplicas(options: Partial<DurableLogOptions> = {}) {
  const replicas = newReplicas(options);
  await replicas.wait(200);
  await replicas.a.append('one', { ack: 'all' });
  await replicas.wait(100);
  return replicas;
}
