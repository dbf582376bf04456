import type { Random } from '@engram/kernel';

/** Something that happens to the pods of a service. The next change begins when all pods are ready, even if old ones still terminate. */
export type PodChange =
  /** Replaces every pod. A Deployment's limits are numbers of pods, a quarter by default. A StatefulSet replaces one at a time. */
  | { readonly kind: 'rollout'; readonly maxSurge?: number; readonly maxUnavailable?: number }
  | { readonly kind: 'scale'; readonly to: number }
  /** Evicts the pods of one machine together. */
  | { readonly kind: 'drain'; readonly pods: number }
  /** Starts a second Deployment, and deletes the first when the second is ready. */
  | { readonly kind: 'blue-green' }
  /** Stops processes together, and starts each again with its name and disk. */
  | { readonly kind: 'restart'; readonly pods: number }
  /** A process restarts in place. A machine loses power, and its pod is replaced. With `afterMs`, the next changes go on meanwhile. */
  | { readonly kind: 'crash'; readonly of: 'process' | 'machine'; readonly afterMs?: number }
  /** Waits until no pod terminates, and then for `ms`. */
  | { readonly kind: 'wait'; readonly ms: number };

/** How the pods are run. */
export interface OrchestratorOptions {
  /** A Deployment gives each pod a new name and address. A StatefulSet keeps them. @default 'deployment' */
  readonly controller?: 'deployment' | 'stateful-set';
  /** Whether a pod gets the disk of its predecessor. @default true for a StatefulSet */
  readonly keepsDisks?: boolean;
  /** Time from SIGTERM to SIGKILL. @default 30_000 */
  readonly graceMs?: number;
  /** What happens, in order. @default one to three changes that the seed chooses */
  readonly changes?: readonly PodChange[];
  /** The smallest size that a seed scales to. The largest is 12. @default 1 */
  readonly minPods?: number;
  /** Whether one process or machine crashes, at a moment that the seed chooses. @default false */
  readonly crash?: boolean;
}

export interface OrchestratorPlan extends Required<Omit<OrchestratorOptions, 'minPods' | 'crash'>> {
  /** A StatefulSet's `podManagementPolicy`: `OrderedReady`, or else `Parallel`. */
  readonly isOrdered: boolean;
  readonly probeEveryMs: number;
  /** The longest time from the creation of a pod to the start of its process. */
  readonly startMsMax: number;
}

/** What decides which changes are possible. */
type Limits = Required<Pick<OrchestratorOptions, 'controller' | 'keepsDisks' | 'minPods'>>;

export const defaultGraceMs = 30_000;
/** Small clusters have most of the special cases, and cost least. */
export const podCounts = [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 6, 7, 8, 9, 10, 11, 12];

/** Completes the options for a service that begins with `size` pods. */
export function planOf(random: Random, size: number, options: OrchestratorOptions): OrchestratorPlan {
  const { controller = 'deployment', keepsDisks = controller === 'stateful-set', graceMs = defaultGraceMs } = options;
  const { minPods = 1, crash = false } = options;
  const plan = {
    controller,
    keepsDisks,
    graceMs,
    isOrdered: random.chance(0.5),
    probeEveryMs: random.pick([1_000, 1_000, 1_000, 2_000, 2_000, 5_000, 10_000]),
    startMsMax: random.pick([200, 1_000, 2_000, 5_000]),
    changes: options.changes ?? randomChanges(random, size, { controller, keepsDisks, minPods }),
  };
  return crash ? { ...plan, changes: withCrash(random, plan.changes) } : plan;
}

/** Adds one crash, during a change or after it. */
export function withCrash(random: Random, changes: readonly PodChange[]): PodChange[] {
  const of = random.chance(0.7) ? 'machine' : 'process';
  const afterMs = random.below(random.pick([500, 3_000, 8_000, 20_000]));
  return changes.toSpliced(random.below(changes.length + 1), 0, { kind: 'crash', of, afterMs });
}

function randomChanges(random: Random, size: number, limits: Limits): PodChange[] {
  const changes: PodChange[] = [];
  for (let left = 1 + random.below(3); left > 0; left--) {
    const change = randomChange(random, size, limits);
    if (change.kind === 'scale') size = change.to;
    changes.push(change);
    if (left > 1 && random.chance(0.6)) changes.push({ kind: 'wait', ms: random.pick([0, 0, 1_000, 3_000, 12_000]) });
  }
  return changes;
}

function randomChange(random: Random, size: number, { controller, keepsDisks, minPods }: Limits): PodChange {
  const isDeployment = controller === 'deployment';
  // No service survives the deletion of all its disks before another pod exists.
  const deletable = keepsDisks ? size : size - 1;
  const scale: PodChange = {
    kind: 'scale',
    to: random.pick(podCounts.filter((count) => count !== size && count >= minPods)),
  };
  const choices: PodChange[] = [scale, scale, { kind: 'restart', pods: random.pick([1, 1, size]) }];
  if (deletable > 0) choices.push({ kind: 'drain', pods: Math.min(2, deletable) });
  if (deletable > 0 || isDeployment) choices.push({ kind: 'rollout' });
  if (isDeployment) {
    const maxUnavailable = Math.min(deletable, random.pick([0, 1, Math.ceil(size / 2)]));
    const maxSurge = random.pick([maxUnavailable > 0 ? 0 : 1, 1, 2, size]);
    choices.push({ kind: 'rollout', maxSurge, maxUnavailable }, { kind: 'blue-green' });
  }
  return random.pick(choices);
}

export function changeInWords({ kind, ...details }: PodChange): string {
  return [kind, ...Object.entries(details).map(([name, value]) => `${name}=${value}`)].join(' ');
}
