import type { Clock, Instant, Random, SpaceId } from '@engram/kernel';
import { runAsync } from '@engram/kernel/node';
import { SimWorld, type KillKind, type SimNode } from '@engram/kernel/sim';
import { replicasOf, type ClusterMap } from '@engram/placement';
import type { NodeHost } from '@engram/engine/internal/open-node';
import { configOf, EngramProcess, startFailed, type ClusterSettings } from './engram-process.js';
import { Machine } from './machine.js';

export interface ClusterOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly partitions: number;
  /** Number of trace lines that are kept for people. @default 0 */
  readonly transcript?: number;
  /** Adds a machine whose node runs alone until it is told to join. @default false */
  readonly joiner?: boolean;
  /** How often replicas are compared. @default '5s' */
  readonly compareEvery?: string;
  /** Replaces the ports of a node, for planted bugs. */
  readonly ports?: ((right: NodeHost) => NodeHost) | undefined;
}

/** The machines of a cluster, their nodes, and the faults that can be applied to both. */
export class SimulatedCluster {
  readonly world: SimWorld;
  readonly joiner: Machine | undefined;
  readonly #machines: readonly Machine[];
  /** The simulated time, for clients, which run on no machine of the cluster. */
  readonly clock: Clock;
  readonly #random: Random;

  constructor({ seed, nodes, partitions, transcript = 0, joiner = false, compareEvery = '5s', ports }: ClusterOptions) {
    this.world = new SimWorld({
      seed,
      link: { loss: 0.001 },
      ...(transcript > 0 && { transcript: { linesMax: transcript, kinds: ['life', 'fault', 'trace'] as const } }),
    });
    this.#random = this.world.random('machines');
    this.clock = clockOf(this.world);
    const founders = Array.from({ length: nodes }, (_, index) => new Machine(index + 1));
    this.joiner = joiner ? Object.assign(new Machine(nodes + 1), { isAlone: true }) : undefined;
    this.#machines = [...founders, ...(this.joiner ? [this.joiner] : [])];
    const seeds = founders.map(({ swimAddress }) => swimAddress);
    const settings = { partitions, factor: 2, expect: nodes, seeds, compareEvery };
    for (const machine of this.#machines) this.#add(machine, settings, ports);
    // Restarts a node that failed to start, as a supervisor does.
    this.world.onTrace(
      ({ node, what }) =>
        what === startFailed &&
        this.world.at(this.world.nowMs + 1_000, () => this.start(this.#machines.find(({ id }) => id === node)!)),
    );
  }

  /** The machines of the cluster, without one whose node runs alone. */
  get machines(): readonly Machine[] {
    return this.#machines.filter(({ isAlone }) => !isAlone);
  }

  /** The processes of the cluster that are alive and have started. */
  get running(): readonly EngramProcess[] {
    return this.machines.flatMap(({ id }) => this.node(id).process ?? []).filter(({ node }) => node !== undefined);
  }

  node(id: string): SimNode<EngramProcess> {
    return this.world.node<EngramProcess>(id);
  }

  /** The newest cluster map that a node knows. */
  get map(): ClusterMap | undefined {
    return this.running
      .map(({ node }) => node?.replicated?.map())
      .reduce((newest, map) => ((map?.version ?? 0) > (newest?.version ?? 0) ? map : newest), undefined);
  }

  /** Whether every partition has all of its replicas and a primary that accepts writes. */
  get isReady(): boolean {
    const { map } = this;
    if (
      map === undefined ||
      this.running.length < this.machines.length ||
      map.voters.length < Math.min(3, this.machines.length)
    )
      return false;
    return map.table.every(
      (placement, partition) =>
        replicasOf(placement).length === 3 &&
        this.running.some(
          ({ node }) => node?.engine.nodeId === placement.primary && node.replicated?.leads(partition) === true,
        ),
    );
  }

  /** The processes that have a replica of a space. */
  holders(space: SpaceId): readonly EngramProcess[] {
    const { running, map } = this;
    const partition = running[0]?.node?.replicated?.partitionOf(space) ?? 0;
    const copies = map?.table[partition] ? replicasOf(map.table[partition]) : [];
    return running.filter(({ node }) => copies.includes(node!.engine.nodeId));
  }

  /** Advances the simulated time. Returns whether `until` became true. It is evaluated every `everyMs`. */
  async run(forMs: number, until: () => boolean = () => false, everyMs = 100): Promise<boolean> {
    let askAtMs = this.world.nowMs;
    const isOver = (): boolean => {
      if (this.world.nowMs < askAtMs) return false;
      askAtMs = this.world.nowMs + everyMs;
      return until();
    };
    return (
      (await runAsync(this.world, { untilMs: this.world.nowMs + forMs, until: isOver })).reason === 'until' || until()
    );
  }

  kill(machine: Machine, how: KillKind): void {
    const node = this.node(machine.id);
    if (!node.alive) return;
    node.kill(how);
    if (how === 'power') machine.losePower(this.#random);
  }

  start(machine: Machine): void {
    const node = this.node(machine.id);
    if (!node.alive) node.restart();
  }

  /** Stops the node gracefully, as SIGTERM does, and starts it again after it has exited. */
  stopAndStart(machine: Machine): void {
    const node = this.node(machine.id);
    const { lives } = node;
    const startAgain = (): void => {
      if (node.lives !== lives) return;
      if (node.alive) this.world.at(this.world.nowMs + 500, startAgain);
      else node.restart();
    };
    node.stop();
    this.world.at(this.world.nowMs + 500, startAgain);
  }

  /** Cuts the power of a machine, which restarts with an empty disk. */
  loseDisk(machine: Machine): void {
    this.node(machine.id).kill('power');
    machine.loseDisk();
    this.node(machine.id).restart({ storage: 'lost' });
  }

  #add(machine: Machine, settings: ClusterSettings, ports: ClusterOptions['ports']): void {
    this.world.addNode(machine.id, (env) => new EngramProcess(env, machine, configOf(machine, settings), ports), {
      address: machine.swimAddress,
      otherAddresses: [machine.grpcAddress],
      startAtMs: 1 + this.#random.below(300),
    });
  }
}

function clockOf(world: SimWorld): Clock {
  const schedule = (at: Instant, run: () => void): (() => void) => {
    let isWanted = true;
    world.at(at / 1_000, () => isWanted && run());
    return () => void (isWanted = false);
  };
  return { now: () => world.now, schedule, soon: (run) => void schedule(world.now, run) };
}

/** Lets the time pass until the work is done. Rejects with its error, and after 30 s. */
export async function answered<Result>(cluster: SimulatedCluster, work: Promise<Result>): Promise<Result> {
  let outcome: { readonly is?: Result; readonly error?: unknown } | undefined;
  work.then(
    (is) => (outcome = { is }),
    (error: unknown) => (outcome = { error }),
  );
  await cluster.run(30_000, () => outcome !== undefined, 1);
  if (outcome === undefined || 'error' in outcome) throw outcome?.error ?? new Error('no answer within 30 s');
  return outcome.is as Result;
}
