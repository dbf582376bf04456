import { runAsync } from '@engram/kernel/node';
import { SimWorld, type LinkOptions, type SimEnv } from '@engram/kernel/sim';
import { broadcastLimits, type BroadcastLimits } from '../src/core/broadcasts/broadcast-core.js';
import { parseAddress, swimPresets, type SwimOptions, type SwimPreset } from '../src/core/index.js';
import { createSwim } from '../src/index.js';
import { simulatedMachine } from '../src/testing/index.js';
import { SimulatedProcess } from '../src/testing/simulated-process.js';
import { parseClusterId, parseNodeId } from '@engram/kernel';

export type Node = Awaited<ReturnType<typeof createSwim<Uint8Array>>>;

/** One start of a member, and what its application saw. */
export interface Life {
  readonly name: string;
  readonly startedAtMs: number;
  /** When it called `join`, and how that ended. */
  joinedAtMs?: number;
  joinOutcome?: 'joined' | Error;
  /** When it crashed or began to leave. */
  endedAtMs?: number;
  /** Undefined while it starts, and for the membership core alone. */
  node?: Node;
  /** `text` is undefined for `broadcasts-missed`. */
  readonly heard: { readonly from: string; readonly text: string | undefined; readonly atMs: number }[];
  deathsSeen: number;
  /** What its events `blocked` have named. */
  readonly blockedProtocols: string[];
}

export interface WorldOptions {
  readonly seed?: number;
  readonly preset?: SwimPreset;
  readonly protocol?: SwimOptions;
  readonly link?: LinkOptions;
  readonly limits?: Partial<BroadcastLimits>;
  /** The seeds are the two oldest members that run, instead of n0 and n1. */
  readonly hasDiscovery?: boolean;
}

const cluster = parseClusterId('test');
const decoder = new TextDecoder();
const addressOf = (index: number): string => `10.0.${Math.floor(index / 250)}.${1 + (index % 250)}:7946`;
const seeds = [0, 1].map((index) => parseAddress(addressOf(index)));

/** Members of `createSwim`, called n0, n1, …, on simulated machines. */
export class BroadcastWorld {
  readonly world: SimWorld;
  readonly names: string[] = [];
  readonly lives: Life[] = [];
  readonly #options: WorldOptions;

  constructor(options: WorldOptions) {
    this.#options = options;
    this.world = new SimWorld({ seed: options.seed ?? 1, link: options.link ?? {} });
  }

  static async start(members: number, options: WorldOptions = {}): Promise<BroadcastWorld> {
    const started = new BroadcastWorld(options);
    for (let count = 0; count < members; count++) {
      started.add();
      await started.run(20);
    }
    await started.meet();
    return started;
  }

  /** Runs until all members know each other. */
  async meet(): Promise<void> {
    do {
      if (this.world.nowMs > 300_000) throw new Error('the members have not met');
      await this.run(2_000);
    } while (this.lives.some(({ node }) => node?.metrics().members.alive !== this.names.length - 1));
  }

  /** The processes of `createSwim` that have not ended. */
  get running(): Life[] {
    return this.lives.filter(({ node, endedAtMs }) => node && endedAtMs === undefined);
  }

  crash(name: string, how: 'process' | 'power' = 'process'): void {
    this.life(name).endedAtMs ??= this.world.nowMs;
    this.world.node(name).kill(how);
  }

  /** The process ends when it has left. */
  async leave(name: string): Promise<void> {
    this.life(name).endedAtMs = this.world.nowMs;
    await this.node(name).leave();
    await new Promise<void>((resolve) => this.world.at(this.world.nowMs, resolve));
    this.crash(name);
  }

  /** `core`: the membership core alone, which only gossips. A node binds its port `joinAfterMs` before it joins. */
  add(kind: 'node' | 'core' = 'node', joinAfterMs = 0): string {
    const address = addressOf(this.names.length);
    const name = `n${this.names.length}`;
    this.names.push(name);
    this.world.addNode(name, (env) => this.#boot(name, kind, joinAfterMs, env), { address });
    return name;
  }

  /** Starts a second process under this name, on another machine. */
  addNamesake(name: string): void {
    this.world.addNode(`${name}-twin`, (env) => this.#boot(name, 'node', 0, env), { address: '10.1.0.1:7946' });
  }

  life(name: string): Life {
    return this.lives.findLast((life) => life.name === name)!;
  }

  node(name: string): Node {
    return this.life(name).node!;
  }

  texts(name: string): (string | undefined)[] {
    return this.life(name).heard.map(({ text }) => text);
  }

  cutOff(name: string): void {
    this.world.network.partition([[name], this.names.filter((other) => other !== name)]);
  }

  async run(ms: number): Promise<void> {
    await runAsync(this.world, { untilMs: this.world.nowMs + ms });
  }

  #boot(name: string, kind: 'node' | 'core', joinAfterMs: number, env: SimEnv): object {
    const { preset = 'lan', protocol = {}, limits, hasDiscovery } = this.#options;
    const life: Life = { name, startedAtMs: this.world.nowMs, heard: [], deathsSeen: 0, blockedProtocols: [] };
    const hear = ({ from, bytes }: { from: string; bytes?: Uint8Array }): void =>
      void life.heard.push({ from, text: bytes && decoder.decode(bytes).trimEnd(), atMs: this.world.nowMs });
    const isRestart = this.lives.some((earlier) => earlier.name === name);
    const discover = () => this.running.slice(0, 2).map(({ node }) => node!.address);
    this.lives.push(life);
    if (kind === 'core')
      return new SimulatedProcess(env, {
        cluster,
        id: parseNodeId(name),
        clusterId: undefined,
        swim: { ...swimPresets[preset], ...protocol },
        metadata: undefined,
        sabotage: undefined,
        seeds: hasDiscovery ? discover : () => seeds,
        onEffect: (effect) => effect.kind === 'broadcast-received' && hear(effect),
      });
    const options = { cluster, name, listen: env.address, peers: hasDiscovery ? discover : seeds, preset, protocol };
    const machine = { ...simulatedMachine(env), broadcastLimits: { ...broadcastLimits, ...limits } };
    void createSwim({ ...options, clock: env.clock, machine }).then(async (node) => {
      life.node = node;
      node.on('broadcast', hear);
      node.on('broadcasts-missed', hear);
      node.on('blocked', ({ protocols }) => life.blockedProtocols.push(...protocols));
      node.on('dead', () => life.deathsSeen++);
      if (joinAfterMs > 0 && !isRestart)
        await new Promise<void>((resolve) => this.world.at(this.world.nowMs + joinAfterMs, resolve));
      life.joinedAtMs = this.world.nowMs;
      life.joinOutcome = await node.join().then(
        () => 'joined' as const,
        (error: Error) => error,
      );
    });
    return {};
  }
}
