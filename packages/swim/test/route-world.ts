import { plusMs } from '@engram/kernel';
import { runAsync } from '@engram/kernel/node';
import { SimWorld, type SimEnv, type SimNode } from '@engram/kernel/sim';
import {
  createSwim,
  type BlockedEvent,
  type CreateSwimOptions,
  type EngramError,
  type SwimNode,
  type SwimPreset,
} from '../src/index.js';
import { simulatedMachine } from '../src/testing/index.js';

/** The functions of one release of the package. */
export interface Release {
  readonly createSwim: typeof createSwim;
  readonly simulatedMachine: typeof simulatedMachine;
}

const today: Release = { createSwim, simulatedMachine };
const addressOf = (index: number): string => `10.0.${Math.floor(index / 250)}.${1 + (index % 250)}:7946`;

/** Members n0, n1, … on simulated machines. Each answers with its name, and under the topic `slow` after `bytes` ms. */
export class RouteWorld {
  readonly world: SimWorld;
  readonly nodes = new Map<string, SwimNode>();
  /** Each run of a handler and each message, as `from > to: text`. */
  readonly received: string[] = [];
  readonly warnings: (BlockedEvent & { readonly at: string })[] = [];
  onBroadcast: (from: string, to: string) => void = () => undefined;
  readonly #machines = new Map<string, SimNode>();
  readonly #preset: SwimPreset;
  #count = 0;

  constructor(seed = 1, preset: SwimPreset = 'lan') {
    this.world = new SimWorld({ seed });
    this.#preset = preset;
  }

  static async start(members: number, seed?: number, preset?: SwimPreset): Promise<RouteWorld> {
    const started = new RouteWorld(seed, preset);
    for (let count = 0; count < members; count++) await started.add();
    await started.run(2_000);
    return started;
  }

  async add(release = today, more: Partial<CreateSwimOptions> = {}): Promise<void> {
    const name = `n${this.#count}`;
    const address = addressOf(this.#count);
    this.#count += 1;
    const boot = (env: SimEnv): object => {
      void this.#boot(name, env, release, more);
      return {};
    };
    this.#machines.set(name, this.world.addNode(name, boot, { address }));
    await this.run(50);
  }

  kill(name: string): void {
    this.#machines.get(name)!.kill('process');
    this.nodes.delete(name);
  }

  restart(name: string): void {
    this.kill(name);
    this.#machines.get(name)!.restart();
  }

  node(name: string): SwimNode {
    return this.nodes.get(name)!;
  }

  reachable(name: string): string[] {
    return this.node(name)
      .members.reachable.map((member) => member.name)
      .sort();
  }

  cutLink(a: string, b: string): void {
    this.world.network.block([a], [b]);
    this.world.network.block([b], [a]);
  }

  /** Neither accepts nor opens a connection. */
  blockTcp(name: string): void {
    this.world.network.disturb('*', name, { streamRefuse: 1 });
    this.world.network.disturb(name, '*', { streamRefuse: 1 });
  }

  blockUdp(name: string): void {
    this.world.network.disturb('*', name, { datagramBytesMax: 1 });
    this.world.network.disturb(name, '*', { datagramBytesMax: 1 });
  }

  async run(ms: number, until?: () => boolean): Promise<void> {
    await runAsync(this.world, { untilMs: this.world.nowMs + ms, ...(until && { until }) });
  }

  /** Runs until the work has ended. Returns its result as text, or its error. */
  async outcome(work: Promise<unknown>): Promise<string | EngramError> {
    let outcome: string | EngramError | undefined;
    void work
      .then(String, (error: EngramError) => error)
      .then((result) => {
        outcome = result;
      });
    await this.run(120_000, () => outcome !== undefined);
    if (outcome === undefined) throw new Error('the work has not ended');
    return outcome;
  }

  ask(from: string, to: string, timeoutMs = 2_000): Promise<string | EngramError> {
    return this.outcome(this.node(from).request(to, 'hello', { timeoutMs }));
  }

  async #boot(name: string, env: SimEnv, release: Release, more: Partial<CreateSwimOptions>): Promise<void> {
    const options = { cluster: 'test', name, listen: env.address, peers: [0, 1].map(addressOf), preset: this.#preset };
    const machine = release.simulatedMachine(env);
    const node = await release.createSwim({ ...options, ...more, clock: env.clock, machine });
    const note = (from: string, bytes: Uint8Array): void => {
      this.received.push(`${from} > ${name}: ${Buffer.from(bytes).toString()}`);
    };
    this.nodes.set(name, node);
    node.handle((bytes, { from }) => {
      note(from, bytes);
      return name;
    });
    const slowly = (bytes: Uint8Array): Promise<string> =>
      new Promise((resolve) => {
        const ms = Number(Buffer.from(bytes).toString());
        env.clock.schedule(plusMs(env.clock.now(), ms), () => resolve(name));
      });
    node.handle(slowly, { topic: 'slow' });
    node.on('message', ({ from, bytes }) => note(from, bytes));
    node.on('broadcast', ({ from }) => this.onBroadcast(from, name));
    if (release === today) node.on('blocked', (event) => this.warnings.push({ ...event, at: name }));
    await node.join().catch(() => undefined);
  }
}
