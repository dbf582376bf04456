/**
 * What one node does for a purge of its cluster. A step begins only when all nodes have done the one before.
 *
 * ```text
 * hand-over  provisional writes are in the logs of their partitions
 * settle     every entry of this node is committed, so the positions that it answers cover all acknowledged forgets
 * apply      this node has applied those positions of all nodes, or has no data of the partition
 * purge      a purge of this disk has begun after that, and has ended
 * ```
 */
import type { ClusterDriver } from '@engram/cluster/node';
import { replicasOf } from '@engram/placement';
import type { LocalPurge } from './local-purge.js';

export const purgeSteps = ['hand-over', 'settle', 'apply', 'purge'] as const;

export type PartitionPosition = readonly [partition: number, epoch: number, seq: number];

export interface StepRequest {
  /** A node remembers its progress under this name, so the question can be repeated, and by another node. */
  readonly purge: string;
  readonly step: (typeof purgeSteps)[number];
  /** For `apply` and `purge`: the latest that any node has answered to `settle`. */
  readonly positions: readonly PartitionPosition[];
}

export interface StepAnswer {
  /** `waiting` ends by itself, `blocked` needs an operator. */
  readonly state: 'done' | 'working' | 'waiting' | 'blocked';
  readonly reason?: string;
  readonly positions?: readonly PartitionPosition[];
}

export interface PurgeStepsParts {
  readonly local: Pick<LocalPurge, 'heldBy' | 'leftovers' | 'request'>;
  /** Undefined on a node that runs alone. */
  readonly driver: Pick<ClusterDriver, 'card' | 'core' | 'failure' | 'hasApplied' | 'map'> | undefined;
  readonly provisionalWrites: () => number;
  /** Drops cached patterns that this node cannot check for forgotten memories, and takes none for a few seconds. */
  readonly dropForeignPatterns: () => void;
}

interface Progress {
  isHandedOver?: boolean;
  /** By partition. Taken once, so that further writes do not keep the step from ending. */
  readonly positions: Map<number, { position: PartitionPosition; isSettled: boolean }>;
  /** The purge of the disk, and the partitions that this node had when it was asked for. */
  purge?: { readonly hasEnded: () => boolean; readonly partitions: ReadonlySet<number> };
}

const rememberedMax = 16;
const done: StepAnswer = { state: 'done' };
const waiting = (reason: string): StepAnswer => ({ state: 'waiting', reason });

export class PurgeSteps {
  readonly #parts: PurgeStepsParts;
  /** The one that was asked for last is the last. */
  readonly #progress = new Map<string, Progress>();

  constructor(parts: PurgeStepsParts) {
    this.#parts = parts;
  }

  async answer({ purge, step, positions }: StepRequest): Promise<StepAnswer> {
    const { driver } = this.#parts;
    if (driver?.failure !== undefined) return { state: 'blocked', reason: driver.failure };
    if (driver && driver.map() === undefined) return waiting('it has not joined its cluster yet');
    const progress = this.#progressOf(purge);
    switch (step) {
      case 'hand-over':
        return this.#handOver(progress);
      case 'settle':
        return this.#settle(progress);
      case 'apply':
        return this.#apply(progress, positions);
      case 'purge':
        return this.#purge(progress, positions);
    }
  }

  #handOver(progress: Progress): StepAnswer {
    const count = this.#parts.provisionalWrites();
    progress.isHandedOver ||= count === 0;
    return progress.isHandedOver ? done : waiting(`provisional writes wait for their primary: ${count}`);
  }

  #settle({ positions }: Progress): StepAnswer {
    const { driver } = this.#parts;
    const unsettled: number[] = [];
    for (const partition of driver?.map()?.table.keys() ?? []) {
      let known = positions.get(partition);
      if (known?.isSettled === true) continue;
      const {
        position = { epoch: 0, seq: 0 },
        committed = 0,
        entriesSetAside = 0,
      } = driver?.core?.partition(partition) ?? {};
      // Diverged entries come back at the end of the log, in a later epoch.
      if (known?.position[1] !== position.epoch || known.position[2] > position.seq)
        positions.set(partition, (known = { position: [partition, position.epoch, position.seq], isSettled: false }));
      if (entriesSetAside > 0) positions.delete(partition);
      known.isSettled = entriesSetAside === 0 && committed >= known.position[2];
      if (!known.isSettled) unsettled.push(partition);
    }
    if (unsettled.length > 0) return waiting(`no quorum has its latest entries of ${named(unsettled)}`);
    return {
      ...done,
      positions: [...positions.values()].map(({ position }) => position).filter(([, , seq]) => seq > 0),
    };
  }

  #apply(progress: Progress, positions: readonly PartitionPosition[]): StepAnswer {
    const { driver, dropForeignPatterns } = this.#parts;
    const held = positions.filter(([partition]) => this.#has(partition));
    // A new replica may have been filled from a log that was not purged yet.
    if (held.some(([partition]) => progress.purge?.partitions.has(partition) === false)) delete progress.purge;
    if (progress.purge) return done;
    const behind = held
      .filter(([partition, epoch, seq]) => driver?.hasApplied({ partition, epoch, seq }) === false)
      .map(([partition]) => partition);
    const assigned = behind.filter((partition) => this.#isAssigned(partition));
    if (assigned.length > 0) return waiting(`it is catching up on ${named(assigned)}`);
    if (behind.length > 0) return waiting(`it still has ${named(behind)}, which moved away; that takes a minute`);
    dropForeignPatterns();
    return done;
  }

  async #purge(progress: Progress, positions: readonly PartitionPosition[]): Promise<StepAnswer> {
    const { local, driver } = this.#parts;
    const applied = this.#apply(progress, positions);
    if (applied !== done) return applied;
    progress.purge ??= {
      hasEnded: local.request(),
      partitions: new Set([...(driver?.map()?.table.keys() ?? [])].filter((partition) => this.#has(partition))),
    };
    if (!progress.purge.hasEnded()) return local.heldBy === undefined ? { state: 'working' } : waiting(local.heldBy);
    const reason = await local.leftovers();
    return reason === undefined ? done : { state: 'blocked', reason };
  }

  #has(partition: number): boolean {
    return this.#isAssigned(partition) || this.#parts.driver?.core?.replicas?.hasData(partition) === true;
  }

  #isAssigned(partition: number): boolean {
    const { driver } = this.#parts;
    const placement = driver?.map()?.table[partition];
    return placement !== undefined && [...replicasOf(placement), placement.moving?.to].includes(driver!.card.id);
  }

  #progressOf(purge: string): Progress {
    const progress = this.#progress.get(purge) ?? { positions: new Map() };
    this.#progress.delete(purge);
    this.#progress.set(purge, progress);
    if (this.#progress.size > rememberedMax) this.#progress.delete(this.#progress.keys().next().value!);
    return progress;
  }
}

function named(partitions: readonly number[]): string {
  return partitions.length === 1 ? `partition ${partitions[0]}` : `${partitions.length} partitions`;
}
