/** Whether a cluster's reads and writes work, and what one more loss would do, in words. */

export interface Facts {
  /** The node that responds. */
  readonly self: string;
  readonly alive: readonly string[];
  readonly hasMajority: boolean;
  /** Empty if an engine such as etcd keeps the map. */
  readonly voters: readonly string[];
  /** Each partition's replicas, the primary first. */
  readonly partitions: readonly (readonly string[])[];
  /** Whether a write waits for all replicas, unless it or its space says otherwise. */
  readonly waitsForAll: boolean;
  /** Whether spaces take provisional writes without a majority, unless they say otherwise. */
  readonly isAvailable: boolean;
}

export interface Outlook {
  readonly works: boolean;
  readonly now: string;
  /** Absent where something fails already. */
  readonly afterLoss?: string;
}

export function outlookOf(facts: Facts): Outlook {
  const { self, alive, partitions, hasMajority, isAvailable } = facts;
  const trouble = isAvailable ? 'Writes are provisional and reads may be outdated' : 'Reads and writes fail';
  if (!hasMajority) return { works: false, now: `${trouble}: ${self} does not reach a majority.` };
  const share = (count: number): string => `${count} of ${partitions.length} partitions`;
  const lost = partitions.filter((replicas) => !isMajority(alive, replicas)).length;
  if (lost > 0) return { works: false, now: `${trouble} in ${share(lost)}, which lack a majority of their replicas.` };
  const waiting = partitions.filter(([primary]) => !alive.includes(primary!)).length;
  if (waiting > 0) return { works: false, now: `Reads and writes wait for a new primary in ${share(waiting)}.` };
  const incomplete = partitions.filter((replicas) => replicas.some((id) => !alive.includes(id))).length;
  if (facts.waitsForAll && incomplete > 0)
    return { works: false, now: `Reads work. Writes wait for all replicas, so they fail in ${share(incomplete)}.` };
  return { works: true, now: 'Reads and writes work.', afterLoss: afterLossOf(facts) };
}

function afterLossOf({ alive, voters, partitions, waitsForAll, isAvailable }: Facts): string {
  if (waitsForAll) return 'Writes wait for all replicas, so the loss of any node would stop some or all of them.';
  const without = (lost: string): string[] => alive.filter((id) => id !== lost);
  const stopsAll = (id: string): boolean => voters.length > 0 && !isMajority(without(id), voters);
  const stopsSome = (id: string): boolean => partitions.some((replicas) => !isMajority(without(id), replicas));
  const needed = alive.filter((id) => stopsAll(id) || stopsSome(id));
  if (needed.length === 0) return 'They would go on after the loss of any one node.';
  const loss = needed.length === alive.length ? 'One more loss' : `The loss of ${anyOf.format(needed)}`;
  const effect = isAvailable ? 'make writes provisional' : 'stop them';
  return `${loss} would ${effect}${needed.every(stopsAll) ? '' : ', at least in some spaces'}.`;
}

const anyOf = new Intl.ListFormat('en', { type: 'disjunction' });

const isMajority = (alive: readonly string[], of: readonly string[]): boolean =>
  2 * of.filter((id) => alive.includes(id)).length > of.length;
