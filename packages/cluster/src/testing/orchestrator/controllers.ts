/** The decisions of Kubernetes' controllers, one pod at a time. */

export interface PodStatus {
  /** The place in a StatefulSet. */
  readonly ordinal: number;
  readonly revision: number;
  readonly hasStarted: boolean;
  readonly isReady: boolean;
  /** Deleted, but its process may still run. */
  readonly isTerminating: boolean;
  /** Stands for the placement and age by which a ReplicaSet chooses among ready pods. */
  readonly rank: number;
}

export interface Wanted {
  readonly replicas: number;
  readonly revision: number;
  readonly maxSurge: number;
  readonly maxUnavailable: number;
  /** Whether all old pods stay until all new ones are ready. */
  readonly isBlueGreen: boolean;
}

export type Decision<Pod> = { readonly create: number } | { readonly remove: Pod } | undefined;

/** A terminating pod counts for nothing, so nothing waits for it. */
export function decideForDeployment<Pod extends PodStatus>(pods: readonly Pod[], wanted: Wanted): Decision<Pod> {
  const { replicas, revision, maxSurge, maxUnavailable, isBlueGreen } = wanted;
  const active = pods
    .filter(({ isTerminating }) => !isTerminating)
    .sort((a, b) => +a.hasStarted - +b.hasStarted || +a.isReady - +b.isReady || a.rank - b.rank);
  const current = active.filter((pod) => pod.revision === revision);
  if (current.length > replicas) return { remove: current[0]! };
  if (current.length < replicas && active.length < replicas + maxSurge) return { create: current.length };
  const old = active.find((pod) => pod.revision !== revision);
  const unready = current.filter(({ isReady }) => !isReady).length;
  const mayRemove = isBlueGreen ? unready === 0 : active.length - unready > replicas - maxUnavailable;
  return old && mayRemove ? { remove: old } : undefined;
}

/** A name has one pod at most, so a successor waits for the end of its predecessor. */
export function decideForStatefulSet<Pod extends PodStatus>(
  pods: readonly Pod[],
  { replicas, revision }: Wanted,
  isOrdered: boolean,
): Decision<Pod> {
  for (let ordinal = 0; ordinal < replicas; ordinal++) {
    const pod = pods.find((each) => each.ordinal === ordinal);
    if (!pod) return { create: ordinal };
    if (isOrdered && !pod.isReady) return undefined;
  }
  for (const pod of pods.toSorted((a, b) => b.ordinal - a.ordinal)) {
    const isSurplus = pod.ordinal >= replicas;
    if (!pod.isTerminating && (isSurplus || pod.revision !== revision)) return { remove: pod };
    if (isSurplus ? isOrdered : !pod.isReady) return undefined;
  }
  return undefined;
}
