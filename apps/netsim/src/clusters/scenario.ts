import type { Random } from '@engram/kernel';
import type { ClusterFault } from './fault.js';
import type { MemorySettings } from './plan.js';

/** A named schedule of faults for a whole cluster whose clients write all the time. */
export interface ClusterScenario {
  readonly name: string;
  /** One sentence for the list of scenarios. */
  readonly summary: string;
  /** How long clients go on after the last fault. @default 10000: a failover, or the return of a node */
  readonly afterwardsMs?: number;
  /** @default 3: with fewer, no majority survives a fault */
  readonly nodesLeast?: number;
  /** Present if the scenario runs whole nodes. Otherwise its nodes replicate a ledger of numbers. */
  memories?(random: Random): MemorySettings & { readonly nodes: number };
  /** The faults, as plain data. Each seed gives another schedule of the same kind through `random`. */
  schedule(names: readonly string[], random: Random, memories?: Partial<MemorySettings>): readonly ClusterFault[];
}

/** The time of the first fault. By then the cluster is formed, and clients write through every node. */
export const calmMs = 5_000;
