import { msBetween, type Instant, type NodeId } from '@engram/kernel';
import {
  contentOf,
  planPlacement,
  replicasOf,
  type ClusterMap,
  type MapContent,
  type PartitionPlacement,
  type PlacementStrategy,
  type TargetPlacement,
  type Voter,
} from '@engram/placement/core';
import { nextVoters, withoutLost } from './controller.js';
import { isKeptOutside } from './coordinator.js';

/** How long membership may take to report a node that has just joined or returned. */
const graceMs = 1_000;
/** How long a node without a lease waits for one. It can change nothing meanwhile. */
const unheldMsMax = 5_000;
/** Maximum number of replicas in transfer, as for the controller. */
const copiesMax = 256;

/** What `StandIns` need from the cluster node. */
export interface StandInPorts {
  readonly id: NodeId;
  /** Whether a node has left or failed. */
  isAbsent(node: NodeId): boolean;
  /** Whether replication has lost its connection to the node. */
  hasLost(node: NodeId): boolean;
  /** Whether a node can take a vote and replicas. */
  canStore(node: NodeId): boolean;
  /** The other live nodes, whether or not the roster has them. */
  others(): readonly NodeId[];
  holdsLease(now: Instant): boolean;
}

/** A change of the map. */
export interface StandInChange {
  readonly content: MapContent;
  readonly voters?: readonly Voter[];
}

/**
 * Keeps the majorities when nodes leave one after the other and never return, as in a deploy with new names. A node cannot
 * know whether it will return, so its own leave moves nothing. The next one finds out: if its leave would cost a majority
 * because another node is still absent, it first has live nodes take that node's vote and replicas. The controller would
 * do the same after `lostMs`, so the absent node may still return.
 */
export class StandIns {
  readonly #ports: StandInPorts;
  #search: { readonly since: Instant; readonly forgets: boolean; heldAt: Instant; isNeeded: boolean } | undefined;

  constructor(ports: StandInPorts) {
    this.#ports = ports;
  }

  /** Whether this node should not leave yet. */
  get isSearching(): boolean {
    return this.#search !== undefined;
  }

  /** @param forgets whether absent nodes without a vote or a replica leave the roster. One that returns registers again. */
  begin(map: ClusterMap, forgets: boolean, now: Instant): void {
    const { isAbsent, holdsLease } = this.#ports;
    // A busy node may lack its lease for a moment.
    const mayChange = isKeptOutside(map) || 2 * map.voters.filter(({ id }) => !isAbsent(id)).length > map.voters.length;
    if (this.#search || !mayChange) return;
    const isNeeded = this.#isNeeded(map);
    if (isNeeded || (forgets && holdsLease(now) && this.#withoutAbsent(map)))
      this.#search = { since: now, forgets, heldAt: now, isNeeded };
  }

  /** Gives up if this node has had no lease for long. Must be called regularly. */
  watch(now: Instant): void {
    if (!this.#search) return;
    if (this.#ports.holdsLease(now)) this.#search.heldAt = now;
    else if (msBetween(this.#search.heldAt, now) > unheldMsMax) this.#search = undefined;
  }

  /** The next change, if one is due. Ends the search when nothing is left to do or to wait for. */
  next(map: ClusterMap, strategy: PlacementStrategy, now: Instant): StandInChange | undefined {
    const search = this.#search;
    if (!search) return undefined;
    if (search.isNeeded) {
      if (msBetween(search.since, now) < graceMs) return undefined;
      const voters = this.#nextVoters(map);
      if (voters) return { content: contentOf(map), voters };
      const open = map.movesPaused ? [] : map.table.filter((placement) => this.#isReplaceable(placement, map));
      if (open.length > 0) return this.#moves(map, new Set(open), strategy);
    }
    const content = search.forgets ? this.#withoutAbsent(map) : undefined;
    if (!content) this.#search = undefined;
    return content && { content };
  }

  /** Whether a majority depends on this node because another is absent, and the cluster has nodes to spare. */
  #isNeeded(map: ClusterMap): boolean {
    const { id: self, others } = this.#ports;
    // A connection ends before membership has spread the news.
    const isAbsent = (id: NodeId): boolean => this.#ports.isAbsent(id) || this.#ports.hasLost(id);
    const dependsOnSelf = (group: readonly NodeId[]): boolean =>
      group.includes(self) &&
      group.some(isAbsent) &&
      2 * group.filter((id) => id !== self && !isAbsent(id)).length <= group.length;
    const nodes = new Set([...map.roster.map(({ id }) => id), ...others()]).size;
    if (!isKeptOutside(map) && nodes > map.voters.length && dependsOnSelf(map.voters.map(({ id }) => id))) return true;
    return (
      nodes > map.policies.followersWanted + 1 &&
      map.table.some((placement) => {
        const replicas = replicasOf(placement);
        const { moving } = placement;
        const moved = moving ? [...replicas.filter((id) => id !== moving.from), moving.to] : [];
        // The last one of too many replicas is about to be removed.
        const kept = replicas.slice(0, map.policies.followersWanted + 1);
        return [replicas, moved, kept].some(dependsOnSelf);
      })
    );
  }

  /** Takes no vote from a live node: the controller, which still counts the absent ones, would give it back. */
  #nextVoters(map: ClusterMap): readonly Voter[] | undefined {
    const { isAbsent, canStore } = this.#ports;
    const next = nextVoters(map, (id) => !isAbsent(id) && canStore(id), isAbsent);
    return next && map.voters.every((voter) => next.includes(voter) || isAbsent(voter.id)) ? next : undefined;
  }

  /** Whether a partition has a replica on an absent node, and can do without it. That takes a majority of its replicas. */
  #isReplaceable(placement: PartitionPlacement, map: ClusterMap): boolean {
    const replicas = replicasOf(placement);
    const present = replicas.filter((id) => !this.#ports.isAbsent(id)).length;
    if (present === replicas.length || 2 * present <= replicas.length) return false;
    return placement.followers.length > map.policies.followersWanted || this.#spareFor(placement, map).length > 0;
  }

  #spareFor(placement: PartitionPlacement, { roster }: ClusterMap): readonly NodeId[] {
    const { id: self, isAbsent, canStore } = this.#ports;
    const replicas = replicasOf(placement);
    return roster
      .filter(({ id, state }) => state === 'active' && id !== self && !replicas.includes(id))
      .map(({ id }) => id)
      .filter((id) => !isAbsent(id) && canStore(id));
  }

  /** Begins the moves from absent followers. An absent primary becomes a follower by a failover first. */
  #moves(map: ClusterMap, open: Set<PartitionPlacement>, strategy: PlacementStrategy): StandInChange | undefined {
    const { id: self, isAbsent } = this.#ports;
    let free = copiesMax - map.table.filter(({ moving }) => moving && !isAbsent(moving.to)).length;
    let plan: readonly TargetPlacement[] | undefined;
    const table = map.table.map((placement, partition) => {
      const { primary, followers, moving, epoch } = placement;
      const isBusy = (moving && !isAbsent(moving.to)) || followers.length > map.policies.followersWanted;
      if (!open.has(placement) || isBusy || isAbsent(primary) || free-- <= 0) return placement;
      plan ??= planPlacement(withoutLost(map, isAbsent), undefined, { strategy, avoided: [self] }).table;
      const planned = plan[partition] as TargetPlacement;
      const spare = this.#spareFor(placement, map);
      const to = [planned.primary, ...planned.followers].find((id) => spare.includes(id));
      const from = followers.find(isAbsent);
      return {
        ...placement,
        epoch: epoch + 1,
        moving: { from, to: to ?? (spare[partition % spare.length] as NodeId) },
      };
    });
    return plan && { content: { ...contentOf(map), table } };
  }

  #withoutAbsent(map: ClusterMap): MapContent | undefined {
    const needed = new Set(map.voters.map(({ id }) => id));
    for (const placement of map.table) {
      for (const id of replicasOf(placement)) needed.add(id);
      if (placement.moving) needed.add(placement.moving.to);
    }
    const roster = map.roster.filter(
      ({ id, state }) => state !== 'active' || needed.has(id) || !this.#ports.isAbsent(id),
    );
    return roster.length < map.roster.length ? { ...contentOf(map), roster } : undefined;
  }
}
