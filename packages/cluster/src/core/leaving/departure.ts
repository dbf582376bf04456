import { msBetween, plusMs, type Instant, type NodeId } from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import type { ClusterMap, MapContent, RosterNode } from '@engram/placement';
import { withoutDecommissioned } from '../admin-commands.js';
import type { NodeDirectory } from '../node-directory.js';
import type { Attendance } from './attendance.js';
import {
  hasDeparted,
  hasHandOver,
  holdersIn,
  markOf,
  stillVacating,
  withMark,
  withReturnOf,
  withVacatingDecommissioned,
  type LeaveMark,
} from './leave-marks.js';
import { isNewcomer, knowsProbation, provenIn } from './newcomers.js';
import { heardMs } from './roll-call.js';
import { Successors } from './successors.js';
import type { Turnover } from './turnover.js';

/** How long a node that seems dispensable waits for signs of life, before it marks itself as waiting. */
const rollCallMs = 200;
/** How long a node waits before it moves anything, because all nodes may be stopping. */
const graceMs = 1_000;
/** The same where an absent node is likely to be back soon or to get a successor, and where newcomers may be short scripts. */
const patienceMs = 5_000;
/** How long a node that has its turn hands over primary roles. Other leaves may keep the map busy. */
const drainMs = 10_000;
/** How long a node that may return waits while no hand-over is possible. */
const pointlessMs = 3_000;
/** How long any node does. It is below the 30 s that Kubernetes grants, so that the failure is still reported. */
const blockedMs = 20_000;

export interface DeparturePorts {
  readonly id: NodeId;
  readonly neighbours: NodeDirectory;
  holdsLease(now: Instant): boolean;
  /** Whether a full or failed disk keeps this node from changing the map, or from holding a lease. */
  hasDiskTrouble(map: ClusterMap): boolean;
  /** Whether the last change of the voters is complete. Until then, the previous ones are needed too. */
  areVotersSettled(): boolean;
  /** Whether a change of the map that this node has proposed may still be chosen. */
  isChangingMap(): boolean;
  /** Whether this node has writes that it has yet to pass to their primaries. */
  hasUnsent(now: Instant): boolean;
}

export interface LeavePlan {
  /** Whether the node goes for good. One that comes back with its disk never lowers the number of copies. */
  readonly permanent: boolean;
  /** Whether the roster may forget this disk. If not, a permanent leave records it as removed. */
  readonly forgets: boolean;
  readonly timeoutMs: number;
}

/**
 * `free`: the node may stop. `unaided`: it may, but only because nobody can take anything over. `gave-up`: it has to stop
 * while the cluster needs it.
 */
export type LeaveOutcome =
  { readonly kind: 'free' } | { readonly kind: 'unaided' | 'gave-up'; readonly reason: string };

/**
 * Decides when this node may stop. Each step is a compare-and-set of the map, so of two nodes that leave at once, one sees the
 * mark of the other.
 *
 * ```text
 * it returns, and every majority holds without it ──▶ away ──▶ free
 * it returns, and is needed ──▶ waiting ──┬─▶ the absent nodes are back ──▶ away ──▶ free
 *                                         ├─▶ other nodes can take all that it has ──▶ making-way ──▶ free
 *                                         └─▶ too few nodes stay ──▶ it stops with its vote and replicas
 * it goes for good ──▶ retiring ──▶ it has no vote and no replica ──▶ free
 * ```
 *
 * If nobody stays, all nodes are `away` at once.
 */
export class Departure {
  readonly #plan: LeavePlan;
  readonly #ports: DeparturePorts;
  readonly #attendance: Attendance;
  readonly #turnover: Turnover;
  readonly #since: Instant;
  /** The generations of the members that ran when the leave began. */
  readonly #membersAtStart: ReadonlyMap<NodeId, number | undefined>;
  /** Undefined in a permanent leave, and until there is a map. */
  #successors: Successors | undefined;
  #unblockedAt: Instant;
  #watchedAt: Instant;
  #watchedVersion: number | undefined;
  /** When a stall of this process last ended. */
  #resumedAt: Instant | undefined;
  /** The last mark that this process has proposed. One in the map may be from an earlier process. */
  #proposed: LeaveMark | undefined;
  /** Whether the `away` of an earlier process is gone, so that another one frees this process. */
  #wasPresent = false;
  #drainsUntil: Instant | undefined;
  #outcome: LeaveOutcome | undefined;

  constructor(plan: LeavePlan, attendance: Attendance, turnover: Turnover, ports: DeparturePorts, now: Instant) {
    this.#plan = plan;
    this.#attendance = attendance;
    this.#turnover = turnover;
    this.#ports = ports;
    this.#since = this.#unblockedAt = this.#watchedAt = now;
    this.#membersAtStart = new Map(ports.neighbours.others.map((id) => [id, ports.neighbours.generationOf(id)]));
    attendance.rollCall.restart(now);
  }

  /** Undefined while the node must go on working. */
  get outcome(): LeaveOutcome | undefined {
    return this.#outcome;
  }

  /** Whether the leave may remove replicas. The only copy passes to a newcomer through a second one. */
  get mayShrink(): boolean {
    return this.#plan.permanent || this.#successors?.isOnlyCopy === true;
  }

  get drainsUntil(): Instant | undefined {
    return this.#outcome ? undefined : this.#drainsUntil;
  }

  /** Must be called regularly, and soon after each change of the map. */
  watch(map: ClusterMap | undefined, now: Instant): void {
    if (this.#outcome) return;
    if (msBetween(this.#watchedAt, now) > heardMs) this.#resumedAt = now;
    this.#watchedAt = now;
    if (this.#drainsUntil || this.#isFree(map, now)) {
      const drains =
        map &&
        !this.#ports.hasDiskTrouble(map) &&
        this.#canPassOnPrimaries(map) &&
        now < (this.#drainsUntil ??= plusMs(now, drainMs));
      if (!drains) this.#outcome = this.#freed(map);
      return;
    }
    const { permanent, timeoutMs } = this.#plan;
    if (!permanent) this.#attendance.callSilent(heardMs / 3, now);
    if (map && !permanent) this.#reviewSuccessors(map, now);
    if (map && this.#waitsInVain(map, now)) {
      this.#outcome = { kind: 'unaided', reason: 'too few nodes stay, so writes may fail until it returns' };
      return;
    }
    const isHeard = map && this.#ports.holdsLease(now) && (this.#ownMark(map) !== undefined || this.#isLastHeir(map));
    const obstacle = map ? this.#obstacle(map, isHeard === true) : 'this node does not know the map of its cluster';
    const reason = obstacle ?? (isHeard ? undefined : 'the voters do not respond in time');
    // While the map changes, the voters respond. This node only waits behind others that change it.
    const isBusy = obstacle === undefined && map?.version !== this.#watchedVersion;
    this.#watchedVersion = map?.version;
    if (reason === undefined || isBusy) this.#unblockedAt = now;
    const isUnaided =
      obstacle !== undefined &&
      (!permanent || (map !== undefined && (this.#haveVotersLeft(map) || (!isHeard && this.#isLeftBehind(map))))) &&
      !(map && this.#attendance.isOneStalled(map, now));
    const isLate = msBetween(this.#since, now) >= timeoutMs;
    const isPointless = isUnaided && !(map && this.#awaitsRestart(map, now));
    if (!isLate && !this.#hasWatchedFor(isPointless ? pointlessMs : blockedMs, this.#unblockedAt, now)) return;
    const leavers = map?.roster.filter(markOf).map(({ id }) => id);
    this.#outcome =
      map && this.#makesWay && this.#canBeSpared(map, leavers)
        ? { kind: 'free' }
        : { kind: isUnaided ? 'unaided' : 'gave-up', reason: reason ?? `it took more than ${timeoutMs} ms` };
  }

  /** The next change of the map, if one is due. */
  next(map: ClusterMap, now: Instant): MapContent | undefined {
    if (this.#outcome || this.#drainsUntil) return undefined;
    const { id: self, holdsLease } = this.#ports;
    const leavers = map.roster.filter((node) => node.id !== self && markOf(node) && markOf(node) !== 'replaced');
    if (this.#isLastHeir(map)) return this.#ownMark(map) && withMark(map, [self], undefined);
    if (this.#isEverybodyLeaving(map, now)) {
      this.#proposed = 'away';
      return withMark(map, [self, ...leavers.map(({ id }) => id)], 'away');
    }
    const mark = this.#dueMark(map, now);
    if (mark === 'waiting' && msBetween(this.#since, now) < rollCallMs && this.#canBeSpared(map)) return undefined;
    this.#proposed = mark;
    if (mark !== this.#ownMark(map)) return this.#withOwnMark(map, mark);
    if (mark === 'retiring' && this.#isEmpty(map, now)) return this.#withSelfRemoved(map);
    const replaces = this.#replacesAbsent(map, now) && holdsLease(now) && this.#hasHeir(map);
    const hasSuccessors = this.#toSpare(map) > this.#attendance.provenToSpare(map);
    return replaces ? this.#turnover.withAbsentReplaced(map, now, hasSuccessors) : undefined;
  }

  #reviewSuccessors(map: ClusterMap, now: Instant): void {
    this.#successors ??= new Successors(this.#ports.id, this.#attendance, map, this.#turnover.provenNodes);
    if (msBetween(this.#since, now) >= this.#patienceMs) this.#successors.review(map, now);
  }

  /** How many more nodes stay than it takes to keep all copies, without this one. Negative if there are too few. */
  #toSpare(map: ClusterMap): number {
    return this.#successors?.toSpare(map) ?? this.#attendance.provenToSpare(map);
  }

  /** Invariant: no node is given up for a silence that was the stall of this process. */
  #hasWatchedFor(ms: number, since: Instant, now: Instant): boolean {
    const resumedAt = msBetween(this.#watchedAt, now) > heardMs ? now : this.#resumedAt;
    return msBetween(since, now) >= ms && (resumedAt === undefined || msBetween(resumedAt, now) >= pointlessMs);
  }

  /** The live members that the roster lacks, or has with another disk. */
  get #unregistered(): readonly NodeId[] {
    const { neighbours } = this.#ports;
    return neighbours.others.filter((id) => !neighbours.storages.has(id) || !neighbours.isAlive(id));
  }

  #withOwnMark(map: ClusterMap, mark: LeaveMark): MapContent {
    const marked = withMark(map, [this.#ports.id], mark);
    return !this.#plan.permanent && knowsProbation(map) ? withReturnOf(marked, this.#ports.id) : marked;
  }

  get #makesWay(): boolean {
    return this.#proposed === 'handing-over' || this.#proposed === 'making-way';
  }

  #replacesAbsent(map: ClusterMap, now: Instant): boolean {
    if (this.#proposed !== 'waiting') return this.#plan.permanent || this.#makesWay;
    return this.#hasWaited(map, now) && this.#canFillIn(map);
  }

  /** Whether this node and those that stay can keep all copies between them. */
  #canFillIn(map: ClusterMap): boolean {
    return this.#toSpare(map) >= -1;
  }

  /** Whether a node that returns has given the others time to come back, and no move under way can make it dispensable. */
  #waitsInVain(map: ClusterMap, now: Instant): boolean {
    if (this.#proposed !== 'waiting' || this.#isLastHeir(map)) return false;
    const attendance = this.#attendance;
    const isHelped = stillVacating(map).some(({ id }) => this.#canFillIn(map) || attendance.isPresent(id));
    if (isHelped || this.#toSpare(map) >= 0) return false;
    const awaitsNobody = map.roster.length < 3 && !this.#successors?.areInSight(map);
    const turnMs = awaitsNobody ? graceMs : patienceMs + pointlessMs;
    const waitMs = this.#goesSecond(map) ? 2 * turnMs : turnMs;
    return msBetween(this.#since, now) >= Math.min(waitMs, this.#plan.timeoutMs);
  }

  /**
   * A waiting node can return only after it has stopped, so not all give up together. As many go first as the others need back.
   * Those have the lowest names, because a StatefulSet removes the highest for good. A wrong guess costs only the wait.
   */
  #goesSecond(map: ClusterMap): boolean {
    const { id: self } = this.#ports;
    const isLower = (id: NodeId): boolean => (id.length === self.length ? id < self : id.length < self.length);
    const first = map.roster.filter((node) => markOf(node) === 'waiting' && isLower(node.id));
    return first.length + this.#attendance.provenToSpare(map) >= 0;
  }

  #isFree(map: ClusterMap | undefined, now: Instant): boolean {
    const { neighbours } = this.#ports;
    // Only the map can tell that a used disk holds nothing.
    if (!map) return neighbours.others.length === 0 && (!this.#plan.permanent || this.#turnover.hasNewDisk);
    // Its registration may be under way.
    if (!neighbours.isInRoster) return this.#proposed !== undefined || !this.#ports.isChangingMap();
    this.#wasPresent ||= this.#ownMark(map) !== 'away';
    const mark = this.#proposed && this.#ownMark(map);
    if (this.#proposed === 'away' ? mark === 'away' || mark === 'replaced' : mark === 'away' && this.#wasPresent)
      return true;
    if ((mark === 'handing-over' || mark === 'making-way' || mark === 'retiring') && this.#isEmpty(map, now))
      return this.#plan.forgets || !this.#plan.permanent;
    // A lease shows that the voters are back after a cut. Those that wait would take a stop without a mark for a crash.
    const isAwaited =
      this.#ports.holdsLease(now) &&
      map.roster.some(
        (node) => node.id !== this.#ports.id && markOf(node) && !hasDeparted(node) && !neighbours.hasLeft(node.id),
      );
    // Such a node need not wait for a change of the map, or cannot make one.
    const isCutOff = !this.#attendance.haveVotersMajority(map) && !isAwaited;
    return this.#isEverybodyLeaving(map, now) && (map.roster.length === 1 || isCutOff);
  }

  /** Whether this node is still a primary although a staying node could be. The last hand-over of a stop has only seconds. */
  #canPassOnPrimaries(map: ClusterMap): boolean {
    const staying = this.#attendance.staying(map).filter((id) => this.#attendance.isPresent(id));
    const led = map.table.filter(({ primary }) => primary === this.#ports.id);
    return (
      this.#attendance.haveVotersMajority(map) &&
      led.some(({ followers }) => followers.some((id) => staying.includes(id)))
    );
  }

  #freed(map: ClusterMap | undefined): LeaveOutcome {
    const { id, neighbours } = this.#ports;
    assert(map !== undefined || !this.#plan.permanent || this.#turnover.hasNewDisk, 'no used disk is given up unseen');
    const isOnlyVoter = map?.voters.length === 1 && map.voters[0]!.id === id;
    const isHeir = isOnlyVoter && map.roster.some((node) => node.id === id && isNewcomer(node));
    if (isHeir && !this.#plan.permanent)
      return { kind: 'unaided', reason: 'it has taken over from a node that left, which cannot serve without it' };
    const isNeeded = this.#plan.permanent && map !== undefined && neighbours.isInRoster && holdersIn(map).has(id);
    return isNeeded ? { kind: 'unaided', reason: 'no node stays' } : { kind: 'free' };
  }

  #dueMark(map: ClusterMap, now: Instant): LeaveMark {
    if (this.#plan.permanent) return 'retiring';
    const canBeSpared = this.#canBeSpared(map, this.#attendance.rollCall.silentFor(heardMs, now));
    const isDue = this.#makesWay || hasHandOver(map) || (!canBeSpared && this.#hasWaited(map, now));
    if (isDue && this.#toSpare(map) >= 0) return knowsProbation(map) ? 'making-way' : 'handing-over';
    return canBeSpared ? 'away' : 'waiting';
  }

  #hasWaited(map: ClusterMap, now: Instant): boolean {
    const isPatient = map.roster.some(hasDeparted) || this.#attendance.absent(map, now).length > 0;
    return msBetween(this.#since, now) >= (isPatient ? this.#patienceMs : graceMs);
  }

  /** A short timeout must leave time for a hand-over. */
  get #patienceMs(): number {
    return Math.min(patienceMs, this.#plan.timeoutMs / 2);
  }

  #canBeSpared(map: ClusterMap, together: readonly NodeId[] = []): boolean {
    // The only proven node drops the replicas of a newcomer that has gone.
    if (this.#ports.neighbours.isNewcomer(this.#ports.id) && provenIn(map).length === 1) return true;
    const without = [this.#ports.id, ...together];
    const holds = (group: readonly NodeId[]): boolean => this.#attendance.hasMajority(group, without);
    return this.#ports.areVotersSettled() && this.#attendance.ownGroups(map).every(holds);
  }

  #isEmpty(map: ClusterMap, now: Instant): boolean {
    const { id, areVotersSettled, hasUnsent } = this.#ports;
    return areVotersSettled() && !holdersIn(map).has(id) && !hasUnsent(now);
  }

  /** Whether this node, which may return, must first take what retiring nodes have, because no other node stays. */
  #isLastHeir(map: ClusterMap): boolean {
    const { id: self, neighbours } = this.#ports;
    const isRetiring = (node: RosterNode): boolean =>
      node.id !== self && markOf(node) === 'retiring' && neighbours.isAlive(node.id);
    return !this.#plan.permanent && !this.#hasHeir(map) && stillVacating(map).some(isRetiring);
  }

  /**
   * A member that the roster lacks is about to register, unless it has had the time. One that has failed may return, unless it has a successor. A
   * retiring node also waits for those that have left to return, but only briefly for one that did not come back when this node did.
   */
  #isEverybodyLeaving(map: ClusterMap, now: Instant): boolean {
    const { id: self, neighbours } = this.#ports;
    const holders = holdersIn(map);
    const isPatient = !this.#hasWatchedFor(patienceMs, this.#since, now);
    const isAwaited = (node: RosterNode): boolean =>
      holders.has(node.id) &&
      (this.#plan.permanent
        ? isPatient || !this.#turnover.isGoneSinceStart(node.id) || neighbours.isAlive(node.id)
        : isPatient && markOf(node) === 'replaced' && !neighbours.hasLeft(node.id));
    const { rollCall } = this.#attendance;
    // A scale-in removes the pods that are down before any other, so such a one is not meant to stay.
    const isGivenUp = ({ id }: RosterNode): boolean =>
      !isPatient &&
      (rollCall.hasSuccessor(id) || (this.#plan.permanent && rollCall.wasDownAtRestart(id))) &&
      !this.#attendance.isPresent(id);
    // A newcomer without a replica has no stream to lose, and membership is slow to suspect several nodes at once.
    const hasVanished = (node: RosterNode): boolean =>
      !isPatient && isNewcomer(node) && rollCall.wasDownAtRestart(node.id);
    // A failed newcomer may be the only successor. If it does not restart, it was a script, and no reason to reject the leave.
    const isOverdue = this.#hasWatchedFor(blockedMs - pointlessMs, this.#since, now);
    const goes = (node: RosterNode): boolean =>
      markOf(node) === 'retiring' ||
      (isOverdue && isNewcomer(node) && !this.#attendance.isPresent(node.id)) ||
      ((markOf(node) !== undefined || neighbours.hasLeft(node.id)) && !isAwaited(node)) ||
      (markOf(node) !== 'away' && (isGivenUp(node) || hasVanished(node)));
    return (
      map.roster.every((node) => node.id === self || goes(node)) &&
      this.#unregistered.every((id) => !isPatient && this.#membersAtStart.get(id) === neighbours.generationOf(id))
    );
  }

  /** Most voters leave together only if all nodes do. This one has missed that change of the map. */
  #haveVotersLeft({ roster, voters }: ClusterMap): boolean {
    const left = roster.filter(
      (node) => (markOf(node) && !this.#attendance.isPresent(node.id)) || this.#ports.neighbours.hasLeft(node.id),
    );
    return 2 * voters.filter((voter) => left.some(({ id }) => id === voter.id)).length >= voters.length;
  }

  /** Whether all other nodes have left. They may have taken over the votes in a change that this one has missed. */
  #isLeftBehind({ roster }: ClusterMap): boolean {
    const { id: self, neighbours } = this.#ports;
    return roster.length > 1 && roster.every(({ id }) => id === self || neighbours.hasLeft(id));
  }

  /** Whether a staying node has crashed during a scale-in. Once it is back, it has no majority without this one. */
  #awaitsRestart(map: ClusterMap, now: Instant): boolean {
    if (this.#haveVotersLeft(map)) return false;
    const isScaleIn = map.roster.some((node) => node.id !== this.#ports.id && markOf(node));
    const isAwaited = (id: NodeId): boolean => this.#hasHeir(map) || this.#attendance.rollCall.hasAnswered(id);
    return isScaleIn && this.#attendance.crashed(map, now).some(isAwaited);
  }

  #hasHeir(map: ClusterMap): boolean {
    return this.#attendance.staying(map).some((id) => id !== this.#ports.id);
  }

  /** Why nothing that this node still has can be handed over. */
  #obstacle(map: ClusterMap, isHeard: boolean): string | undefined {
    const attendance = this.#attendance;
    if (!attendance.haveVotersMajority(map)) return 'most voters are unreachable';
    if (!isHeard && this.#ports.hasDiskTrouble(map)) return 'a disk is full or has failed';
    if (!this.#hasHeir(map) && !this.#isLastHeir(map)) return 'no node that stays is reachable and has room';
    const groups = attendance.ownGroups(map);
    if (groups.length > 0 && !groups.some((group) => attendance.hasMajority(group)))
      return `most replicas of ${groups.length} partitions are unreachable`;
    return map.movesPaused && 'moves are paused';
  }

  #ownMark({ roster }: ClusterMap): LeaveMark | undefined {
    return markOf(roster.find(({ id }) => id === this.#ports.id));
  }

  #withSelfRemoved(map: ClusterMap): MapContent | undefined {
    if (this.#plan.forgets || !this.#plan.permanent) return undefined;
    const { id: self } = this.#ports;
    const removal = withoutDecommissioned(withVacatingDecommissioned(map), (id) => id === self);
    return removal && { ...removal, roster: map.roster.filter(({ id }) => id !== self) };
  }
}
