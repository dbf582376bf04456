/** The processes of one service of `openCluster`, with a view into their nodes. */
import type { SimEnv } from '@engram/kernel/sim';
import type { OpenClusterOptions } from '../../../src/index.js';
import type { NodeParts, NodeTuning } from '../../../src/node/node-tuning.js';
import type { Client } from '../../../src/open/client/client.js';
import { Directory, key, Process, Processes, type Role } from '../open/processes.js';
import { runCommand, type StoreMachine, type StoreWorld } from './world.js';

export class Instance extends Process implements StoreMachine {
  /** Whether its next start runs the workloads. Otherwise it makes only the calls of a story, like a script. */
  isService = true;
  /** Whether it has a reason to refuse calls for good, such as a directory that it must not use. */
  mayRefuse = false;
  readonly #tuning: NodeTuning;
  #life: { readonly env: SimEnv; parts?: NodeParts; isReady?: true } | undefined;

  constructor(world: Deployment, role: Role) {
    super(world, world.all.length + 1, role);
    this.#tuning = world.tuning;
  }

  get node(): StoreMachine['node'] {
    const parts = this.isAlive && !this.isStopping ? this.#life?.parts : undefined;
    return parts?.node.isClosing === false ? (parts.handle as StoreMachine['node']) : undefined;
  }

  get isReady(): boolean {
    return this.isAlive && !this.isStopping && this.#life?.isReady === true;
  }

  async ready(): Promise<void> {
    const life = this.#life!;
    await this.cluster.ready();
    life.isReady = true;
  }

  async within<Result>(work: (cluster: Client) => Promise<Result>): Promise<Result> {
    await new Promise<void>((arrived) => this.#life?.env.clock.soon(arrived));
    return work(this.cluster);
  }

  /** Takes effect at the next start. */
  configure(options: OpenClusterOptions): void {
    this.role = { ...this.role, options: { ...this.role.options, ...options } };
  }

  protected override boot(env: SimEnv) {
    const life: { readonly env: SimEnv; parts?: NodeParts } = (this.#life = { env });
    const beforeListen = (parts: NodeParts): void => {
      life.parts = parts;
      this.#tuning.beforeListen?.(parts);
    };
    this.role = { ...this.role, tuning: { ...this.#tuning, beforeListen } };
    return super.boot(env);
  }
}

export class Deployment extends Processes implements StoreWorld {
  nodes: Instance[] = [];
  clients: Instance[] = [];
  /** The addresses that the operator names as nodes. None on one machine. */
  listed: readonly string[] = [];
  /** Whether processes look the nodes up, instead of getting a list at their start. */
  hasSource = false;
  readonly tuning: NodeTuning;
  readonly #options: OpenClusterOptions;
  #terminal: Instance | undefined;

  constructor(seed: number, transcript: number, options: OpenClusterOptions, tuning: NodeTuning) {
    super(seed, transcript);
    this.#options = options;
    this.tuning = tuning;
  }

  get peers(): OpenClusterOptions['peers'] {
    const lookUp = async () => ({ endpoints: this.listed });
    return this.hasSource ? { name: 'nodes', refreshMs: 5_000, timeoutMs: 1_000, lookUp } : this.listed;
  }

  /** Starts a process with the settings of the service, unless its role has others. */
  override add(role: Role, isService = true): Instance {
    const own = { peers: this.peers, key, directory: role.directory && '/data' };
    const instance = new Instance(this, { ...role, options: { ...this.#options, ...own, ...role.options } });
    this.all.push(Object.assign(instance, { isService }));
    return instance.switchOn();
  }

  newDirectory(): Directory {
    return new Directory(`n${this.all.length + 1}`);
  }

  /** Runs a command in a new process, on a machine that is no node. */
  async command(line: string): Promise<string> {
    const terminal = (this.#terminal ??= this.add({}, false));
    terminal.configure({ peers: this.peers });
    terminal.restart();
    const printed = terminal.within((client) => runCommand(client, line));
    return this.settle(printed, 200_000).finally(() => terminal.kill());
  }

  primaryOf(name: string): Instance | undefined {
    return this.nodes.find(({ node }) => node?.replica(name).isPrimary === true);
  }

  /** A process that is in no group reaches all of them. */
  partition(...groups: readonly (readonly StoreMachine[])[]): void {
    const ids = groups.map((group) => group.map(({ id }) => id));
    for (const from of ids) for (const to of ids) if (from !== to) this.world.network.block(from, to);
  }

  heal(): void {
    this.world.network.heal();
  }
}
