import { msBetween, type Instant, type NodeId } from '@engram/kernel';
import { contentOf } from '@engram/placement/internal/core';
import type { ClusterMap, MapContent, Voter } from '@engram/placement';
import { withoutDecommissioned } from './admin-commands.js';
import type { ClusterCoreOptions } from './cluster-options.js';
import {
  controllerOf,
  failedPrimaries,
  handOverControllerOf,
  nextMoves,
  nextVoters,
  type TargetStanding,
} from './controller.js';
import type { Failovers } from './failovers.js';
import type { FailureSigns } from './failure-signs.js';
import { hasHandOver, holdersIn, stillVacating } from './leaving/leave-marks.js';
import { canRegainMajority, withCopiesReached, withProven } from './leaving/newcomers.js';
import type { TableBatches } from './leaving/table-batches.js';
import type { MapWriter } from './map-writer.js';
import { mayVote, relievedIn, stayingIn } from './members/seats.js';
import type { MoveTargets } from './move-targets.js';
import type { NodeDirectory } from './node-directory.js';
import type { Outbox } from './outbox.js';
import { hasEnoughReplicas } from './recovery/next-step.js';
import type { Ticks } from './rest.js';
import type { RoomDirectory } from './room-directory.js';
import { areThreeSafer, withoutLocations } from './voter-spread.js';

/** How often the controller compares the table with the planned one. */
const planEveryMs = 1_000;
/** The same while a node hands over its replicas, for which it may have little time, or while a recovery has left too few. */
const hurriedPlanEveryMs = 150;
/** How long membership must be unchanged before missing replicas are created. Balance waits for `stabilizationMs`. */
const missingCalmMs = 1_000;

/** Once a new node has received these replicas, the empty ones among the others move to it in one step. */
const firstCopies = 32;

/** A plan hands over a share of the partitions, so that a large table takes no more plans than a small one, up to a bound. */
function handOversFor({ partitions }: ClusterMap): number {
  return Math.min(Math.max(16, Math.ceil(partitions / 4)), 192);
}

type DutyOptions = Required<
  Pick<ClusterCoreOptions, 'founding' | 'lostMs' | 'stabilizationMs' | 'gathersPrimaries' | 'seating'>
>;

interface DutyPorts {
  readonly id: NodeId;
  readonly neighbours: NodeDirectory;
  readonly signs: FailureSigns;
  readonly room: Pick<RoomDirectory, 'cannotWrite' | 'cannotWriteFor'>;
  readonly targets: Pick<MoveTargets, 'standingOf' | 'endBackOffs'>;
  readonly outbox: Pick<Outbox, 'send'>;
  readonly ticks: Pick<Ticks, 'dueAt'>;
  readonly failovers: Pick<Failovers, 'startFor' | 'spareAllBut'>;
  readonly writer: Pick<MapWriter, 'change'>;
  readonly batches: Pick<TableBatches, 'next' | 'chosen'>;
  /** Whether its disk is far slower than the others, or seems so. A handover to it would hold the writes up. */
  mayHaveSlowDisk(node: NodeId, map: ClusterMap): boolean;
  mayGetVote(node: NodeId): boolean;
  isSilent(node: NodeId, now: Instant): boolean;
  handOver(map: ClusterMap, partition: number, from: NodeId, to: NodeId, now: Instant): void;
}

/** Decides when the controller changes voters, replaces failed primaries and moves replicas. `controller.ts` says how. */
export class ControllerDuties {
  readonly #options: DutyOptions;
  readonly #ports: DutyPorts;
  #plannedAt: Instant | undefined;
  /** The input of the last plan, if that plan moved nothing. It saves another plan, which takes some milliseconds. */
  #inPlace: { readonly map: ClusterMap; readonly seen: string } | undefined;
  /** The nodes that ran when an operator asked for moves, which ends their probation. */
  #vouchedFor: readonly NodeId[] = [];

  constructor(options: DutyOptions, ports: DutyPorts) {
    this.#options = options;
    this.#ports = ports;
  }

  controllerOf(map: ClusterMap): NodeId | undefined {
    return (hasHandOver(map) ? handOverControllerOf : controllerOf)(map, (id) => this.#isThere(id));
  }

  /** Whether this node moves what vacating nodes have. It is the controller, or without one the first live node. */
  isInCharge(map: ClusterMap): boolean {
    const candidates = [this.controllerOf(map) ?? [], map.roster.map(({ id }) => id)].flat();
    return candidates.find((id) => this.#isThere(id)) === this.#ports.id;
  }

  /** The only duty that needs no lease. */
  addFirstVoters(map: ClusterMap, now: Instant): void {
    const voters = this.controllerOf(map) === this.#ports.id ? this.#nextVoters(map, now) : undefined;
    if (voters) this.#ports.writer.change(contentOf(map), voters, now);
  }

  /** Does what is due. A node that is not the controller only replaces primaries that it sees failing. */
  perform(map: ClusterMap, now: Instant): void {
    const { id: self, neighbours, signs, failovers, writer } = this.#ports;
    if (this.controllerOf(map) !== self) {
      this.#vouchedFor = [];
      if (stillVacating(map).length > 0 && this.isInCharge(map)) this.#deputize(map, now);
      if (signs.areNone) return failovers.spareAllBut([]);
      const failing = failedPrimaries(map, (id) => signs.has(id));
      return failovers.startFor(failing, map, now);
    }
    const isLost = this.#lostIn(map, now);
    const voters = this.#nextVoters(map, now, isLost);
    if (voters) return writer.change(this.#withUrgentMoves(map, contentOf(map), now), voters, now);
    const failed = failedPrimaries(map, (id) => signs.has(id) || neighbours.isLost(id, now));
    failovers.startFor(failed, map, now);
    // A live node removes itself, once no write exists only on it. One that went away in the meantime may only be restarting.
    const removal = withoutDecommissioned(map, (id) => !neighbours.mayReturn(id, this.#options.lostMs, now));
    const change = removal ?? withProven(map, (id) => this.#vouchedFor.includes(id)) ?? withCopiesReached(map);
    if (change) return writer.change(change, undefined, now);
    this.#vouchedFor = [];
    this.#planMoves(map, (id) => isLost(id) || this.#staysUnusable(id, now), now);
  }

  /** Proposes the steps that primaries have sent, with the next voters. Returns whether there were any. */
  proposeBatch(map: ClusterMap, now: Instant): boolean {
    const { id: self, batches, writer } = this.#ports;
    const content = batches.next(map, now);
    if (!content) return false;
    const voters = this.controllerOf(map) === self ? this.#nextVoters(map, now, this.#lostIn(map, now)) : undefined;
    writer.change(this.#withUrgentMoves(map, content, now), voters, now, ({ kind }, at) => {
      if (kind === 'completed') batches.chosen(now, at);
    });
    return true;
  }

  /** Whose votes and replicas move to others. Nobody waits for a newcomer, nor long for a named member that has a spare. */
  #lostIn(map: ClusterMap, now: Instant): (node: NodeId) => boolean {
    const { neighbours } = this.#ports;
    const { seating, stabilizationMs, lostMs } = this.#options;
    if (!seating)
      return (id) => (neighbours.isNewcomer(id) ? neighbours.isLost(id, now) : neighbours.isGoneFor(lostMs, id, now));
    const relieved = relievedIn(map, (id) => neighbours.isGoneFor(stabilizationMs, id, now));
    return (id) => relieved.includes(id);
  }

  /** Whether a node runs, but its replicas have counted toward no quorum for long. Named members keep their seats. */
  #staysUnusable(node: NodeId, now: Instant): boolean {
    const { seating, stabilizationMs, lostMs } = this.#options;
    const { room, signs } = this.#ports;
    if (seating) return false;
    const staysCutOff = signs.isCutOffFor(lostMs, node, now) && !signs.declines(node);
    return staysCutOff || room.cannotWriteFor(stabilizationMs, node, now);
  }

  /** Adds the moves away from vacating nodes that can begin after a change, which saves another one. */
  #withUrgentMoves(map: ClusterMap, content: MapContent, now: Instant): MapContent {
    const next = { ...map, ...content };
    if (stillVacating(next).length === 0) return content;
    const strategy = map.policies.strategy ?? this.#options.founding.strategy;
    const limits = { leaversOnly: true, standingOf: (id: NodeId) => this.#standingOf(id, map, now) };
    const moved = nextMoves(next, (id) => this.#canStore(id), strategy, limits).content;
    if (!moved) return content;
    // A step and a move share one epoch. After a gap, the primary could not know that it has led throughout.
    const table = moved.table.map((placement, partition) => {
      const { epoch } = content.table[partition]!;
      return epoch > map.table[partition]!.epoch ? { ...placement, epoch } : placement;
    });
    return { ...moved, table };
  }

  /** Has the controller plan moves at once, whether that is this node or another. */
  askForPlan(map: ClusterMap, now: Instant): void {
    const controller = this.controllerOf(map);
    if (controller === this.#ports.id) this.planNow(now);
    else if (controller !== undefined) this.#ports.outbox.send(controller, { kind: 'plan-moves' });
  }

  /** Plans moves at once, as if membership had been stable for long. */
  planNow(now: Instant): void {
    this.#vouchedFor = [this.#ports.id, ...this.#ports.neighbours.others];
    this.#ports.neighbours.skipStabilization();
    this.#plannedAt = undefined;
    this.#ports.targets.endBackOffs();
    this.#ports.ticks.dueAt(now);
  }

  /** Takes no vote from a live node: the controller, which still counts the absent ones, would give it back. */
  #deputize(map: ClusterMap, now: Instant): void {
    const { neighbours, writer } = this.#ports;
    const voters = this.#nextVoters(map, now);
    if (voters && map.voters.every((voter) => voters.includes(voter) || !neighbours.isCountedOn(voter.id)))
      return writer.change(contentOf(map), voters, now);
    this.#planMoves(map, () => false, now);
  }

  #planMoves(map: ClusterMap, isLost: (node: NodeId) => boolean, now: Instant): void {
    const { neighbours, writer } = this.#ports;
    const { stabilizationMs, founding, gathersPrimaries } = this.#options;
    const isThere = (id: NodeId): boolean => this.#canStore(id);
    const standingOf = (id: NodeId): TargetStanding | undefined => this.#standingOf(id, map, now);
    // While a node is being decommissioned, or newcomers must give replicas up, moves do not wait for stable membership.
    const isHurried = stillVacating(map).length > 0;
    const mayBalance =
      isHurried ||
      canRegainMajority(map) ||
      map.roster.some(
        ({ id, state }) =>
          state === 'decommissioning' || (neighbours.isNewcomer(id) && isLost(id) && holdersIn(map).has(id)),
      ) ||
      neighbours.isStable(stabilizationMs, now);
    const isExposed = map.removed !== undefined && !hasEnoughReplicas(map, isThere);
    if (
      (!mayBalance && !neighbours.isStable(missingCalmMs, now)) ||
      (this.#plannedAt !== undefined &&
        msBetween(this.#plannedAt, now) < (isHurried || isExposed ? hurriedPlanEveryMs : planEveryMs))
    )
      return;
    this.#plannedAt = now;
    const seen = [mayBalance, ...map.roster.map(({ id }) => [id, isThere(id), isLost(id), standingOf(id)])].join();
    if (this.#inPlace?.map === map && this.#inPlace.seen === seen) return;
    const { content, handOvers } = nextMoves(map, isThere, map.policies.strategy ?? founding.strategy, {
      handOvers: Infinity,
      firstCopies,
      missingOnly: !mayBalance,
      leaversOnly: isHurried,
      gathersPrimaries,
      isLost,
      standingOf,
    });
    this.#inPlace = content || handOvers.length > 0 ? undefined : { map, seen };
    // Handovers of one node share one map change. Those of several nodes would refuse each other's changes, while
    // the partitions accept no writes.
    const first = handOvers[0]?.from;
    const ofFirst = handOvers.filter(({ from }) => from === first);
    for (const { partition, from, to } of ofFirst.slice(0, handOversFor(map)))
      this.#ports.handOver(map, partition, from, to, now);
    if (content) writer.change(content, undefined, now);
  }

  #standingOf(id: NodeId, map: ClusterMap, now: Instant): TargetStanding | undefined {
    const standing = this.#ports.targets.standingOf(id, now);
    return (standing ?? 'doubtful') === 'doubtful' && this.#ports.mayHaveSlowDisk(id, map) ? 'repairs-only' : standing;
  }

  /** A node that waits for the first three voters asks for no lease, and so seems cut off. It must be chosen all the same. */
  #nextVoters(map: ClusterMap, now: Instant, isLost?: (node: NodeId) => boolean): readonly Voter[] | undefined {
    const { neighbours } = this.#ports;
    const isFirstStep = map.voters.length === 1;
    const { seating } = this.#options;
    const needsFive =
      seating && map.policies.followersWanted >= 4 && areThreeSafer(stayingIn(map).filter(({ id }) => !isLost?.(id)));
    const seen = needsFive ? withoutLocations(map) : map;
    const voters = nextVoters(
      seen,
      (id) =>
        (isFirstStep ? neighbours.isCountedOn(id) && this.#ports.mayGetVote(id) : this.#canStore(id)) &&
        (!seating || mayVote(id, map)),
      isLost,
      (id) => !neighbours.isCountedOn(id),
    );
    // A hand-over leaves membership no time to notice a crash, so the step waits until the new voter is heard or suspected.
    const isDoubtful = ({ id }: Voter): boolean =>
      !map.voters.some((voter) => voter.id === id) && this.#ports.isSilent(id, now);
    return !isFirstStep && hasHandOver(map) && voters?.some(isDoubtful) ? undefined : voters;
  }

  /** A node that cannot write may be the controller, which needs no disk. It gets neither partitions nor a vote. */
  #canStore(id: NodeId): boolean {
    return this.#isThere(id) && !this.#ports.room.cannotWrite(id);
  }

  /**
   * Membership can receive signs of life of a node through other nodes while no majority of the voters hears from
   * it. Such a node cannot act, so it does not count as alive. Neither does one that declines to act.
   */
  #isThere(id: NodeId): boolean {
    const { neighbours, signs } = this.#ports;
    return neighbours.isCountedOn(id) && !signs.isCutOff(id) && !signs.declines(id);
  }
}
