/** What befalls a service beside the changes that its operator has planned. */
import type { Random } from '@engram/kernel';
import type { Ledger } from '../../../src/testing/ledger.js';
import type { BadRelease } from '../../../src/testing/orchestrator/orchestrator.js';
import type { Cluster } from '../../../src/testing/simulate-cluster.js';
import type { PodMachine } from './pod-clients.js';

/** Strikes one pod while the changes go on. */
export interface Fault {
  readonly kind: 'cut' | 'pause' | 'full disk';
  readonly afterMs: number;
  readonly forMs: number;
}

/** Scripts that start a node of their own, each on a new machine. */
export interface Jobs {
  readonly kind: 'jobs';
  readonly count: number;
  readonly lifeMs: number;
  readonly end: 'exit' | 'power' | 'close' | 'SIGTERM';
}

/** Processes that live for less than the probation. They come before the change number `at`, and must cost nothing. */
export type Visit = { readonly at: number } & (Jobs | ({ readonly kind: 'bad release' } & BadRelease));

export function randomFault(random: Random): Fault {
  return {
    kind: random.pick(['cut', 'pause', 'full disk'] as const),
    afterMs: random.below(random.pick([3_000, 12_000])),
    forMs: random.pick([600, 3_000, 8_000, 18_000]),
  };
}

export function randomVisit(
  random: Random,
  at: number,
  pods: number,
  isDeployment: boolean,
  probationMs: number,
): Visit {
  const lifeMs = 500 + random.below(probationMs - 1_500);
  // A StatefulSet runs the new release in place of a pod, which fewer than three cannot spare.
  if (random.chance(0.5) || (!isDeployment && pods < 3))
    return {
      kind: 'jobs',
      at,
      count: 1 + random.below(3),
      lifeMs,
      end: random.pick(['exit', 'power', 'close', 'SIGTERM'] as const),
    };
  const limits = isDeployment && random.chance(0.4) && { maxSurge: 2, maxUnavailable: pods > 2 ? 1 : 0 };
  return { kind: 'bad release', at, lifeMs, undoAfterMs: lifeMs + random.pick([2_000, 6_000, 15_000]), ...limits };
}

/** Resolves when the fault is over. */
export async function strike(cluster: Cluster<Ledger>, machine: PodMachine, { kind, forMs }: Fault): Promise<void> {
  if (kind === 'pause') machine.pause(forMs);
  else if (kind === 'full disk') machine.diskIsFull = true;
  else
    cluster.partition(
      [machine],
      cluster.nodes.filter((other) => other !== machine),
    );
  await cluster.sleep(forMs);
  machine.diskIsFull = false;
  cluster.heal();
}

/** Resolves when the process of the job has ended. */
export async function runJob(cluster: Cluster<Ledger>, machine: PodMachine, { lifeMs, end }: Jobs): Promise<void> {
  await cluster.sleep(lifeMs);
  if (end === 'close' && machine.node) await machine.within((node) => node.close());
  if (end === 'SIGTERM') machine.stop();
  for (let waitedMs = 0; waitedMs === 0 || (end === 'SIGTERM' && machine.isAlive && waitedMs < 30_000); waitedMs += 50)
    await cluster.sleep(50);
  machine.kill(end === 'power' ? 'power' : 'process');
}
