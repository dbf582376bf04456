/** Finds the majorities whose disks are destroyed, and judges whether a hand-over could have saved them. */
import { replicasOf, type ClusterMap } from '@engram/placement';

/** The end of a disk. */
export interface Loss {
  readonly atMs: number;
  /**
   * `SIGKILL`: the grace period was short, or a crash held the leave up. `full stop`: all members were stopping at once, so none
   * could know which would return. Any other end after SIGTERM is a `leave`.
   */
  readonly by: 'leave' | 'crash' | 'SIGKILL' | 'full stop';
  /** When its process got SIGTERM. */
  readonly stoppedAtMs: number | undefined;
  /** When its leave could no longer be called off. */
  readonly decidedAtMs: number | undefined;
  /** The ready pods just before. */
  readonly serving: readonly string[];
  /** Whether the last change had brought new pods, and was over. */
  readonly isAfterDeploy: boolean;
}

export interface LostMajority {
  /** A partition, or the voters. */
  readonly of: number | 'voters';
  readonly excuse: string | undefined;
}

/** Time in which ready pods must have taken the place of one that left. */
const replaceMs = 15_000;
/** A leave that is decided this soon after a crash cannot know of it. */
const closeMs = 2_000;

/** @param losses By storage id. */
export function lostMajorities(
  map: ClusterMap,
  losses: ReadonlyMap<string, Loss>,
  isPermanent: boolean,
): LostMajority[] {
  const replicas = map.table.map((placement) => map.roster.filter(({ id }) => replicasOf(placement).includes(id)));
  return [['voters', map.voters] as const, ...replicas.entries()].flatMap(([of, members]) => {
    const lost = members.flatMap(({ storageId }) => losses.get(storageId) ?? []);
    if (2 * lost.length < members.length) return [];
    const ids = members.map(({ id }) => id);
    return [{ of, excuse: excuseFor(ids, lost, isPermanent) }];
  });
}

function excuseFor(members: readonly string[], lost: readonly Loss[], isPermanent: boolean): string | undefined {
  const isDecisive = (losses: readonly Loss[]): boolean => 2 * losses.length >= members.length;
  if (isDecisive(lost.filter(({ by }) => by === 'leave'))) return undefined;
  if (lost.some(({ by }) => by === 'SIGKILL')) return 'SIGKILL';
  if (lost.some(({ by }) => by === 'full stop')) return 'full stop';
  const crash = lost.find(({ by }) => by === 'crash')!;
  if (isDecisive([crash])) return crash.serving.length < 3 ? 'crash among fewer than three' : undefined;
  // Two pods survive no crash, wherever the copies of a third went.
  if (isPermanent || (crash.isAfterDeploy && crash.serving.length > 2)) return undefined;
  const hasSpare = crash.serving.some((id) => !members.includes(id));
  const isUnavoidable = ({ atMs, stoppedAtMs = atMs, decidedAtMs = atMs }: Loss): boolean =>
    stoppedAtMs <= crash.atMs && decidedAtMs <= crash.atMs + closeMs && (!hasSpare || crash.atMs - atMs < replaceMs);
  return isDecisive(lost.filter(isUnavoidable)) ? 'crash beside a plain leave' : undefined;
}
