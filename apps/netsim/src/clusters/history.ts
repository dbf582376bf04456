import type { SimulatedEvent } from '@engram/cluster/testing';
import type { AckLevel } from '@engram/replication/core';
import type { ClusterFault } from './fault.js';
import type { ClusterPlan } from './plan.js';

/** Everything that a run leaves behind. The checks, the transcript and the page of a run are made of it. */
export interface ClusterHistory {
  readonly plan: ClusterPlan;
  /** When every node was ready for the first time. */
  readonly formedAtMs: number;
  /** The primary of each partition at that time. */
  readonly firstPrimaries: readonly string[];
  readonly faults: readonly ClusterFault[];
  readonly events: readonly SimulatedEvent[];
  /** Ordered by their number, which is the payload of the write. */
  readonly writes: readonly Write[];
  /** The replicas of each partition at the end. */
  readonly replicas: readonly (readonly Replica[])[];
  /** When the clients stopped, and when all replicas were equal after that. Undefined if they never were. */
  readonly quietAtMs: number;
  readonly equalAtMs: number | undefined;
  readonly endMs: number;
}

/** One write of a client. */
export interface Write {
  readonly number: number;
  /** The node that the client asked, which passes the write to the primary. */
  readonly node: string;
  readonly partition: number;
  readonly ack: AckLevel;
  readonly startMs: number;
  endMs: number;
  /** With `unknown`, the client cannot know whether the write was stored. */
  outcome: 'acknowledged' | 'failed' | 'unknown';
  /** Where the write is in the log of its partition. Only for acknowledged writes. */
  place?: { readonly epoch: number; readonly seq: number };
  /** Why it failed, in words. */
  reason?: string;
}

export interface Replica {
  readonly node: string;
  /** Empty for whole nodes, whose replicas are checked as reads of a client. */
  readonly writes: ReadonlySet<number>;
}
