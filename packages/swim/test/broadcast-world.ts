import { runAsync } from '@engram/kernel/node';
import { SimWorld, type LinkOptions, type SimEnv } from '@engram/kernel/sim';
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
  /** Undefined while it starts, and for the membership core alone. */
  node?: Node;
  /** `text` is undefined for `broadcasts-missed`. */
  readonly heard: { readonly from: string; readonly text: string | undefined; readonly atMs: number }[];
  deathsSeen: number;
}

export interface WorldOptions {
  readonly seed?: number;
  readonly preset?: SwimPreset;
  readonly protocol?: SwimOptions;
  readonly link?: LinkOptions;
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

  private constructor(options: WorldOptions) {
    this.#options = options;
    this.world = new SimWorld({ seed: options.seed ?? 1, link: options.link ?? {} });
  }

  static async start(members: number, options: WorldOptions = {}): Promise<BroadcastWorld> {
    const started = new BroadcastWorld(options);
    for (let count = 0; count < members; count++) {
      started.add();
      await started.run(20);
    }
    do {
      if (started.world.nowMs > 300_000) throw new Error('the members have not met');
      await started.run(2_000);
    } while (started.lives.some(({ node }) => node?.metrics().members.alive !== members - 1));
    return started;
  }

  /** `core`: the membership core alone, which only gossips. */
  add(kind: 'node' | 'core' = 'node'): string {
    const address = addressOf(this.names.length);
    const name = `n${this.names.length}`;
    this.names.push(name);
    this.world.addNode(name, (env) => this.#boot(name, kind, env), { address });
    return name;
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

  #boot(name: string, kind: 'node' | 'core', env: SimEnv): object {
    const { preset = 'lan', protocol = {} } = this.#options;
    const life: Life = { name, startedAtMs: this.world.nowMs, heard: [], deathsSeen: 0 };
    const hear = ({ from, bytes }: { from: string; bytes?: Uint8Array }): void =>
      void life.heard.push({ from, text: bytes && decoder.decode(bytes), atMs: this.world.nowMs });
    this.lives.push(life);
    if (kind === 'core')
      return new SimulatedProcess(env, {
        cluster,
        id: parseNodeId(name),
        clusterId: undefined,
        swim: { ...swimPresets[preset], ...protocol },
        metadata: undefined,
        sabotage: undefined,
        seeds: () => seeds,
        onEffect: (effect) => effect.kind === 'broadcast-received' && hear(effect),
      });
    const options = { cluster, name, bind: env.address, seeds, preset, protocol };
    void createSwim({ ...options, clock: env.clock, machine: simulatedMachine(env) }).then((node) => {
      life.node = node;
      node.on('broadcast', hear);
      node.on('broadcasts-missed', hear);
      node.on('dead', () => life.deathsSeen++);
      return node.join().catch(() => undefined);
    });
    return {};
  }
}
