import { Simulation, swimAddressOf } from '@engram/cluster/internal/simulation';
import type { SimulatedEvent } from '@engram/cluster/testing';
import type { SpaceId } from '@engram/kernel';
import { replicasOf, type ClusterMap } from '@engram/placement';
import type { EngramProcess } from './engram-process.js';
import { Machine } from './machine.js';

export interface MemoryClusterOptions {
  readonly seed: number | string;
  readonly nodes: number;
  readonly partitions: number;
  /** Number of trace lines that are kept for people. @default 0 */
  readonly transcript?: number;
  /** Adds a machine whose node runs alone until `join` is called. @default false */
  readonly joiner?: boolean;
  /** How often replicas are compared. @default '5s' */
  readonly compareEvery?: string;
  /** How often memories expire. @default as on a real node */
  readonly expireEveryMs?: number | undefined;
}

/** Machines that run whole nodes. */
export class MemoryCluster extends Simulation {
  readonly events: SimulatedEvent[] = [];
  readonly #machines: readonly Machine[];

  constructor({
    seed,
    nodes,
    partitions,
    transcript = 0,
    joiner = false,
    compareEvery = '5s',
    expireEveryMs,
  }: MemoryClusterOptions) {
    super(seed, transcript);
    const seeds = Array.from({ length: nodes }, (_, index) => swimAddressOf(index + 1));
    const settings = { partitions, seeds, expireEveryMs, compareEvery };
    this.#machines = Array.from({ length: nodes + Number(joiner) }, (_, index) => {
      const machine = new Machine(this.world, index + 1, settings, (event) => this.events.push(event));
      machine.isAlone = index === nodes;
      return machine.switchOn();
    });
  }

  /** The machines of the cluster, without one whose node runs alone. */
  get machines(): readonly Machine[] {
    return this.#machines.filter(({ isAlone }) => !isAlone);
  }

  /** The processes of the cluster that are alive and have started. */
  get running(): readonly EngramProcess[] {
    return this.machines.flatMap(({ process }) => (process?.node ? [process] : []));
  }

  /** The newest cluster map that a node knows. */
  get map(): ClusterMap | undefined {
    return this.running
      .map(({ node }) => node?.replicated?.map())
      .reduce((newest, map) => ((map?.version ?? 0) > (newest?.version ?? 0) ? map : newest), undefined);
  }

  /** Whether every partition has all of its replicas and a primary that accepts writes. */
  get isReady(): boolean {
    const { map, running, machines } = this;
    if (map === undefined || running.length < machines.length || map.voters.length < 3) return false;
    return map.table.every(
      (placement, partition) =>
        replicasOf(placement).length === 3 &&
        running.some(({ id, node }) => id === placement.primary && node?.replicated?.leads(partition) === true),
    );
  }

  /** The processes that have a replica of a space. */
  holders(space: SpaceId): readonly EngramProcess[] {
    const { running, map } = this;
    const partition = running[0]?.node?.replicated?.partitionOf(space) ?? 0;
    const copies = map?.table[partition] ? replicasOf(map.table[partition]) : [];
    return running.filter(({ node }) => copies.includes(node!.engine.nodeId));
  }

  override run(forMs: number, until?: () => boolean, everyMs = 100): Promise<boolean> {
    return super.run(forMs, until, everyMs);
  }

  /** Restarts the node that ran alone as a node of the cluster. It has stored nothing: a node with data cannot join. */
  join(): void {
    const joiner = this.#machines.at(-1)!;
    joiner.isAlone = false;
    joiner.restart();
  }

  /** The state of the cluster, for the message of a failure. */
  described(): string {
    const nodes = this.machines.map(({ id, startFailure, process }) => {
      if (startFailure !== undefined) return `${id} does not start (${startFailure})`;
      return process ? `${id} knows map ${process.node?.replicated?.map()?.version ?? '-'}` : `${id} is down`;
    });
    return `${nodes.join(', ')}; voters ${this.map?.voters.map(({ id }) => id).join() ?? '-'}`;
  }
}
