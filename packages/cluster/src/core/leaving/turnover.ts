import { msBetween, type Instant, type NodeId } from '@engram/kernel';
import { removedMax } from '@engram/placement/internal/core';
import type { ClusterMap, MapContent, RosterNode } from '@engram/placement';
import type { Attendance } from './attendance.js';
import { nodesNeeded } from './invariants.js';
import { hasDeparted, isVacating, markOf, returns, withMark } from './leave-marks.js';
import { newcomersIn, provenIn, wouldTakeMajority } from './newcomers.js';

/** How long a node that has joined is taken for the successor of one that goes. */
const newcomerMs = 60_000;
/** The same after another node was replaced, because a rollout may pause between its steps. */
const rolloutMs = 300_000;
/** How long a node that has left is awaited where nodes join, and none has returned since, as under an autoscaler. */
const scaleInMs = 30_000;
/** A live node removes its mark. This keeps a node that cannot see it from setting the mark again at once. */
const markAgainMs = 5_000;

/**
 * Tells from the changes of the roster whether nodes that go are being replaced, as in a rollout with new names, or return with
 * their disks. A wrong guess costs only a needless copy, or a wait.
 */
export class Turnover {
  readonly #self: NodeId;
  readonly #attendance: Attendance;
  /** The disks that have left the roster, the latest last. */
  #formerDisks: readonly string[] = [];
  #joinedAt: Instant | undefined;
  #replacedAt: Instant | undefined;
  #leftAt: Instant | undefined;
  readonly hasNewDisk: boolean;
  readonly #returnedAt = new Map<NodeId, Instant>();
  #goneSinceStart = new Set<NodeId>();
  #provenNodes = 1;

  constructor(self: NodeId, hasNewDisk: boolean, attendance: Attendance) {
    this.#self = self;
    this.hasNewDisk = hasNewDisk;
    this.#attendance = attendance;
  }

  /** The size of the cluster without its newcomers. A node that one of them has replaced still counts. */
  get provenNodes(): number {
    return this.#provenNodes;
  }

  /** Whether a node had left before this process started, and has not returned. */
  isGoneSinceStart(node: NodeId): boolean {
    return this.#goneSinceStart.has(node);
  }

  hasNewcomer(now: Instant): boolean {
    const isWithin = (ms: number, at: Instant | undefined): boolean => at !== undefined && msBetween(at, now) < ms;
    return isWithin(isWithin(rolloutMs, this.#replacedAt) ? rolloutMs : newcomerMs, this.#joinedAt);
  }

  /** Whether a node has left that is not likely to return any more, although it has no successor. */
  hasScaledIn({ roster }: ClusterMap, now: Instant): boolean {
    const isDue = this.#joinedAt !== undefined && msBetween(this.#leftAt ?? now, now) >= scaleInMs;
    return isDue && roster.some((node) => markOf(node) === 'away');
  }

  mapChanged(map: ClusterMap, before: ClusterMap | undefined, now: Instant): void {
    const departed = map.roster.filter(hasDeparted).map(({ id }) => id);
    this.#goneSinceStart = new Set(departed.filter((id) => before === undefined || this.#goneSinceStart.has(id)));
    this.#countProven(map);
    if (before === undefined || before.roster === map.roster) return;
    const earlier = new Map(before.roster.map((node) => [node.storageId, node]));
    for (const [id, at] of this.#returnedAt) if (msBetween(at, now) >= markAgainMs) this.#returnedAt.delete(id);
    for (const node of map.roster) {
      const was = earlier.get(node.storageId);
      earlier.delete(node.storageId);
      const isKnown = this.#formerDisks.includes(node.storageId) || (node.id === this.#self && !this.hasNewDisk);
      if (was === undefined && !isKnown) this.#joinedAt = now;
      else if (was === undefined || (markOf(was) && !markOf(node))) this.#returned(node.id, now);
      else if (isVacating(node) && !isVacating(was)) this.#replacedAt = now;
      else if (markOf(node) === 'away' && markOf(was) !== 'away') this.#leftAt = now;
    }
    if (earlier.size > 0) this.#formerDisks = [...this.#formerDisks, ...earlier.keys()].slice(-removedMax);
  }

  /**
   * The map in which the absent nodes are being replaced. Undefined if there are none.
   *
   * @param hasSuccessors Whether newcomers may get the majority, because it would otherwise end with the leave of this node.
   */
  withAbsentReplaced(map: ClusterMap, now: Instant, hasSuccessors = false): MapContent | undefined {
    const absent = this.#attendance.absent(map, now).filter((id) => {
      const at = this.#returnedAt.get(id);
      return at === undefined || msBetween(at, now) >= markAgainMs;
    });
    // A node that returns is a safer part of the majority than a newcomer.
    const awaits = !hasSuccessors && wouldTakeMajority(map, absent, nodesNeeded(map));
    const awaited = awaits ? provenIn(map).filter(returns) : [];
    const replaced = absent.filter((id) => !awaited.some((node) => node.id === id));
    return replaced.length > 0 ? withMark(map, replaced, 'replaced') : undefined;
  }

  #countProven(map: ClusterMap): void {
    const newcomers = newcomersIn(map);
    const isCounted = (node: RosterNode): boolean => !newcomers.has(node.id) && !isVacating(node) && !hasDeparted(node);
    const { length } = map.roster.filter(isCounted);
    this.#provenNodes = Math.max(length, newcomers.size > 0 ? this.#provenNodes : 1);
  }

  #returned(node: NodeId, now: Instant): void {
    this.#returnedAt.set(node, now);
    this.#joinedAt = this.#replacedAt = undefined;
  }
}
