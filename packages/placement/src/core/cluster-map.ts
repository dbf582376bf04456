import { EngramError, parseNodeId, type ClusterId, type NodeId } from '@engram/kernel';
import { checkOptions, growingMax, describeValue } from '@engram/kernel/internal/core';
import { withDefaults } from '@engram/kernel/internal/defaults';
import { sameVoters, type Voter } from './quorum.js';
import type { RegisterState } from './register-messages.js';

/**
 * `active`: the node takes replicas and can be primary. `draining`: it keeps its replicas and is primary of none.
 * `decommissioning`: its replicas move away, then it is removed from the roster.
 */
export type NodeState = 'active' | 'draining' | 'decommissioning';

/** A node that belongs to the cluster. The roster lists all members; SWIM reports which ones are alive. */
export interface RosterNode {
  readonly id: NodeId;
  /** Identifies the disk of the node. An empty disk gets a new id. */
  readonly storageId: string;
  /** Addresses by purpose, such as `{ swim: '10.0.0.1:7946', grpc: '10.0.0.1:50051' }`. At most `addressesMax`. */
  readonly addresses: Readonly<Record<string, string>>;
  /** Location of the node; empty if not configured. Rack names are unique only within a zone. */
  readonly zone: string;
  readonly rack: string;
  /** Relative share of the data, above 0. A node with capacity 2 gets twice as much as a node with capacity 1. */
  readonly capacity: number;
  readonly state: NodeState;
  /** Set while a node has not run for long: a `newcomer` has joined, and a `founder` has formed the cluster alone. Plans ignore it. */
  readonly probation?: 'newcomer' | 'founder';
}

/**
 * Creates a roster node from a name and optional fields. The other fields get defaults.
 *
 * @throws `invalid_argument` if the name is not a valid node id, `invalid_options` for an unknown field
 */
export function rosterNode(name: string, more: Partial<Omit<RosterNode, 'id' | 'probation'>> = {}): RosterNode {
  const defaults = { storageId: name, addresses: {}, zone: '', rack: '', capacity: 1, state: 'active' } as const;
  checkOptions('rosterNode', more, defaults);
  return { id: parseNodeId(name), ...withDefaults(defaults, more) };
}

/**
 * Which nodes are expected to fail together: each node alone, all nodes of a rack, or all nodes of a zone and, after
 * that, of a rack. A node without the label is a failure domain of its own.
 */
export type PlacementStrategy = 'random' | 'rack_aware' | 'zone_aware';

/** Policies that apply to every partition unless its space overrides them. */
export interface ClusterPolicies {
  /** Number of followers of each partition: 2 means 3 replicas. From 0 to `followersMax`. */
  readonly followersWanted: number;
  readonly ack: 'local' | 'replica' | 'quorum' | 'all';
  /** Whether replicas that cannot reach a majority still accept writes. */
  readonly partitionPolicy: 'majority' | 'available';
  /**
   * Failure domains across which replicas are spread. It is part of the map so that every planner uses the same
   * strategy. If it is absent, each planner uses its own setting. Pass it to `planPlacement` and `initialTable` as
   * their option `strategy`: they do not read it from here.
   */
  readonly strategy?: PlacementStrategy;
}

/**
 * Ids, among which any string can be looked up. The array comes last, so that `flatMap` infers ids.
 */
export type NodeIds = Pick<readonly string[], 'includes' | 'indexOf'> & readonly NodeId[];

/** The replicas of one partition. */
export interface PartitionPlacement {
  /**
   * Increases with every change of the primary or the replicas, starting at 1. Log entries carry the epoch, so that
   * late entries of an earlier epoch are refused.
   */
  readonly epoch: number;
  readonly primary: NodeId;
  readonly followers: NodeIds;
  /**
   * Previous primaries that were replaced without stepping down. Their leases must have expired before the current
   * primary acknowledges writes. There are several if a primary was replaced while it still waited for the lease of
   * its predecessor. `since` is the version of the map that replaced the last of them.
   */
  readonly previousPrimaries?: { readonly nodes: readonly NodeId[]; readonly since: number };
  /**
   * Set if the primary was chosen without a quorum of replicas, under the policy `available`. It may lack
   * acknowledged writes until enough of the other replicas have returned and handed them over.
   */
  readonly provisional?: true;
  /**
   * A replica is being copied to `to`. It does not count as a replica until the copy is complete; then `from` removes
   * its replica.
   */
  readonly moving?: { readonly from: NodeId | undefined; readonly to: NodeId };
}

/** A node that was removed from the roster permanently. A new node may reuse the id with another disk. */
export type RemovedNode = Pick<RosterNode, 'id' | 'storageId'>;

/** What the nodes of a cluster may write. It only rises, and a release that does not read it takes no part. */
export interface ClusterFormat {
  readonly number: number;
  /** The first release that reads it, such as `0.2.0`. */
  readonly release: string;
}

/** The value that the register of a cluster holds. */
export interface MapContent {
  readonly clusterId: ClusterId;
  readonly policies: ClusterPolicies;
  readonly roster: readonly RosterNode[];
  /** Decommissioned nodes, the latest last. At most `removedMax` are kept. */
  readonly removed?: readonly RemovedNode[];
  /**
   * No new move starts, neither for balance, nor to replace missing replicas, nor to empty a node that is
   * decommissioned. Moves in progress continue.
   */
  readonly movesPaused?: true;
  /**
   * Small texts that services agree on, by name, such as the owner of a lock. Together at most `valuesLengthMax`
   * characters. Absent while there are none.
   */
  readonly values?: Readonly<Record<string, string>>;
  /** Absent for format 1. */
  readonly format?: ClusterFormat;
  /** The most replicas that all partitions have had at one time. Absent for one, and stored only together with `format`. */
  readonly copiesReached?: number;
  /** The last nodes that were dropped in their absence, and may return with their disks. Stored only together with `format`. */
  readonly forgotten?: readonly RosterNode[];
  /** One placement for each partition, by partition number. The length is fixed when the cluster is initialised. */
  readonly table: readonly PartitionPlacement[];
}

/**
 * The cluster map: members, voters, policies and the placement of all partitions. Its version is the version of the
 * register, so it increases with every change.
 */
export interface ClusterMap extends MapContent {
  readonly version: number;
  readonly partitions: number;
  readonly voters: readonly Voter[];
}

/** Maximum number of nodes in a roster. */
export const rosterMax = 1_000;
/**
 * Maximum number of removed nodes that a map remembers. A node that was dropped from this list and returns with its
 * old disk counts as a new member.
 */
export const removedMax = 256;
/** Maximum number of replicas of a partition, including the primary and a replica that is about to replace another. */
export const replicasMax = 7;
/** Maximum of `followersWanted`. It leaves room for the primary and for one additional replica during a move. */
export const followersMax = replicasMax - 2;
/** Maximum length of a zone, a rack, a storage id and the purpose of an address, in characters. */
export const labelLengthMax = 64;
/** Maximum length of an address, in characters. */
export const addressLengthMax = 255;
/** Maximum number of addresses of a node. */
export const addressesMax = 8;
/** Maximum number of values that a map contains. */
export const valuesMax = 1_024;
/** Maximum length of a value, in characters. */
export const valueLengthMax = 1_152;
/** Maximum number of characters of all names and values together. Every node keeps the map, and each change sends it. */
export const valuesLengthMax = 65_536;
/** Maximum number of partitions of a cluster. */
export const partitionsMax = 65_536;

/** Returns the cluster map that a state of the register contains. */
export function clusterMapOf(state: RegisterState<MapContent>): ClusterMap {
  const { value, version, voters } = state;
  return { ...value, version, partitions: value.table.length, voters };
}

/** Returns the part of a map that is stored as the value of the register. */
export function contentOf({
  clusterId,
  policies,
  roster,
  removed,
  movesPaused,
  values,
  format,
  copiesReached,
  forgotten,
  table,
}: MapContent): MapContent {
  return {
    clusterId,
    policies,
    roster,
    ...(removed && { removed }),
    ...(movesPaused && { movesPaused }),
    ...(values && { values }),
    ...(format && { format }),
    ...(copiesReached !== undefined && { copiesReached }),
    ...(forgotten && { forgotten }),
    table,
  };
}

/** Returns the nodes that hold a partition, the primary first. */
export function replicasOf(placement: PartitionPlacement): NodeIds {
  return [placement.primary, ...placement.followers];
}

/**
 * Returns the followers after `primary` has replaced the previous primary, which becomes the last follower. The first
 * follower is the next candidate for primary. Otherwise, restarting all nodes one by one could make the first
 * restarted node primary of everything.
 */
export function followersBehind(
  primary: NodeId,
  placement: Pick<PartitionPlacement, 'primary' | 'followers'>,
): readonly NodeId[] {
  return [...placement.followers.filter((id) => id !== primary), placement.primary];
}

/**
 * Checks that a map is consistent. Examples of errors are a partition on a node that is not in the roster, two
 * replicas on one node, and a node that is listed twice.
 *
 * @throws `invalid_argument` with the partition and the node in the message
 */
export function checkMap(content: MapContent): void {
  const problem = mapProblem(content);
  if (problem !== undefined)
    throw new EngramError('invalid_argument', `the cluster map is refused: ${problem}`, {
      hint: 'Correct the named entry. The current map was not changed.',
    });
}

/** Returns why a map is invalid, as a sentence, or undefined if it is valid. */
export function mapProblem(content: MapContent): string | undefined {
  return mapProblemAfter(content, undefined);
}

/** The same, without another look at the placements that the map shares with a valid one. */
export function mapProblemAfter(content: MapContent, valid: MapContent | undefined): string | undefined {
  const { policies, roster, removed = [], values = {}, table } = content;
  const ids = new Set(roster.map(({ id }) => id));
  if (roster.length === 0 || roster.length > rosterMax)
    return `a cluster has 1 to ${rosterMax} nodes, not ${roster.length}`;
  if (ids.size !== roster.length)
    return `node ${describeValue(roster.find(({ id }, at) => roster.findIndex((node) => node.id === id) !== at)?.id)} is listed twice`;
  if (removed.length > removedMax) return `${removedMax} removed nodes are remembered at most, not ${removed.length}`;
  const { followersWanted } = policies;
  if (!(Number.isInteger(followersWanted) && followersWanted >= 0 && followersWanted <= followersMax))
    return `followersWanted is 0 to ${followersMax} replicas besides the primary, not ${followersWanted}`;
  if (table.length === 0 || table.length > partitionsMax)
    return `a cluster has 1 to ${partitionsMax} partitions, not ${table.length}`;
  for (const node of roster) {
    if (!(node.capacity > 0 && Number.isFinite(node.capacity)))
      return `the capacity of node ${describeValue(node.id)} must be above 0, not ${node.capacity}`;
    const label = [node.storageId, node.zone, node.rack, ...Object.keys(node.addresses)].find(
      (text) => text.length > labelLengthMax,
    );
    if (label !== undefined)
      return `node ${describeValue(node.id)} has a label of ${label.length} characters; the limit is ${labelLengthMax}`;
    if (Object.values(node.addresses).some((address) => address.length > addressLengthMax))
      return `node ${describeValue(node.id)} has an address of more than ${addressLengthMax} characters`;
    if (Object.keys(node.addresses).length > addressesMax)
      return `node ${describeValue(node.id)} has more than ${addressesMax} addresses`;
  }
  const names = Object.keys(values);
  if (names.length > valuesMax) return `a cluster has at most ${valuesMax} values, not ${names.length}`;
  const length = names.reduce((sum, name) => sum + name.length + values[name]!.length, 0);
  if (length > valuesLengthMax)
    return `the values of a cluster have at most ${valuesLengthMax} characters together, not ${length}`;
  const long = names.find((name) => name.length > labelLengthMax || values[name]!.length > valueLengthMax);
  if (long !== undefined)
    return `the value ${describeValue(long)} is too long: ${labelLengthMax} characters for a name and ${valueLengthMax} for a value are the most`;
  const checked = valid?.roster.every(({ id }) => ids.has(id)) ? valid.table : [];
  for (let partition = 0; partition < table.length; partition++) {
    const placement = table[partition]!;
    if (partition < checked.length && placement === checked[partition]) continue;
    const problem = placementProblem(placement, ids);
    if (problem !== undefined) return `partition ${partition} ${problem}`;
  }
  return undefined;
}

function placementProblem(placement: PartitionPlacement, ids: ReadonlySet<NodeId>): string | undefined {
  if (!Array.isArray(placement.followers)) return 'has no list of followers';
  const copies = replicasOf(placement);
  const { moving, epoch, previousPrimaries: previousPrimaries } = placement;
  if (!Number.isInteger(epoch) || epoch < 1 || epoch > growingMax)
    return `has the epoch ${epoch}, which is not a whole number from 1 to ${growingMax}`;
  if (
    previousPrimaries !== undefined &&
    !(
      Number.isInteger(previousPrimaries.since) &&
      previousPrimaries.since >= 1 &&
      previousPrimaries.since <= growingMax
    )
  )
    return `has previous primaries since map version ${previousPrimaries.since}, which is not a whole number from 1 to ${growingMax}`;
  if (copies.length > replicasMax) return `has ${copies.length} replicas; the limit is ${replicasMax}`;
  if (new Set(copies).size !== copies.length) return `has two replicas on one node, among ${copies.join(', ')}`;
  // Previous primaries are not checked: they may have been removed from the roster, and only their leases matter.
  const unknown = [...copies, ...(moving === undefined ? [] : [moving.to])].find((id) => !ids.has(id));
  if (unknown !== undefined) return `refers to node ${describeValue(unknown)}, which is not in the roster`;
  if (moving !== undefined && copies.includes(moving.to))
    return `moves to node ${describeValue(moving.to)}, which holds it already`;
  if (moving?.from !== undefined && !copies.includes(moving.from))
    return `moves from node ${describeValue(moving.from)}, which does not hold it`;
  return undefined;
}

/** A difference between two maps. */
export type MapChange =
  | { readonly kind: 'node-joined'; readonly node: RosterNode }
  | { readonly kind: 'node-removed'; readonly node: RosterNode }
  | { readonly kind: 'node-changed'; readonly before: RosterNode; readonly node: RosterNode }
  | { readonly kind: 'voters-changed'; readonly before: readonly Voter[]; readonly voters: readonly Voter[] }
  | { readonly kind: 'policies-changed'; readonly before: ClusterPolicies; readonly policies: ClusterPolicies }
  | { readonly kind: 'moves-paused' }
  | { readonly kind: 'moves-resumed' }
  | { readonly kind: 'format-raised'; readonly format: ClusterFormat }
  | {
      readonly kind: 'primary-changed';
      readonly partition: number;
      readonly epoch: number;
      readonly from: NodeId;
      readonly to: NodeId;
      readonly provisional: boolean;
    }
  | {
      readonly kind: 'replicas-changed';
      readonly partition: number;
      readonly epoch: number;
      readonly added: readonly NodeId[];
      readonly removed: readonly NodeId[];
    }
  | {
      readonly kind: 'move-started';
      readonly partition: number;
      readonly from: NodeId | undefined;
      readonly to: NodeId;
    }
  | { readonly kind: 'move-ended'; readonly partition: number; readonly to: NodeId; readonly done: boolean };

/**
 * Returns all changes from one map of a cluster to a later one, in an order that suits a log: nodes first, then
 * voters and policies, then partitions. `added` and `removed` list nodes that gained or lost a replica, in any role.
 */
export function mapChanges(before: ClusterMap, after: ClusterMap): readonly MapChange[] {
  const changes: MapChange[] = [];
  const old = new Map(before.roster.map((node) => [node.id, node]));
  const now = new Set(after.roster.map(({ id }) => id));
  for (const node of after.roster) {
    const was = old.get(node.id);
    if (was === undefined) changes.push({ kind: 'node-joined', node });
    else if (!isSameNode(was, node)) changes.push({ kind: 'node-changed', before: was, node });
  }
  for (const node of before.roster) if (!now.has(node.id)) changes.push({ kind: 'node-removed', node });
  if (!sameVoters(before.voters, after.voters))
    changes.push({ kind: 'voters-changed', before: before.voters, voters: after.voters });
  const [was, is] = [before.policies, after.policies];
  if (
    was.followersWanted !== is.followersWanted ||
    was.ack !== is.ack ||
    was.partitionPolicy !== is.partitionPolicy ||
    was.strategy !== is.strategy
  )
    changes.push({ kind: 'policies-changed', before: before.policies, policies: after.policies });
  if (before.movesPaused !== after.movesPaused)
    changes.push({ kind: after.movesPaused ? 'moves-paused' : 'moves-resumed' });
  if (after.format && before.format?.number !== after.format.number)
    changes.push({ kind: 'format-raised', format: after.format });
  for (let partition = 0; partition < after.table.length; partition++) {
    const placement = after.table[partition]!;
    const earlier = before.table[partition];
    if (earlier !== undefined && earlier !== placement)
      changes.push(...placementChanges(partition, earlier, placement));
  }
  return changes;
}

function placementChanges(partition: number, before: PartitionPlacement, after: PartitionPlacement): MapChange[] {
  const changes: MapChange[] = [];
  const { epoch } = after;
  if (before.primary !== after.primary)
    changes.push({
      kind: 'primary-changed',
      partition,
      epoch,
      from: before.primary,
      to: after.primary,
      provisional: after.provisional === true,
    });
  const [was, is] = [replicasOf(before), replicasOf(after)];
  const added = is.filter((id) => !was.includes(id));
  const removed = was.filter((id) => !is.includes(id));
  if (added.length + removed.length > 0) changes.push({ kind: 'replicas-changed', partition, epoch, added, removed });
  if (before.moving?.to !== after.moving?.to) {
    if (before.moving !== undefined)
      changes.push({ kind: 'move-ended', partition, to: before.moving.to, done: is.includes(before.moving.to) });
    if (after.moving !== undefined)
      changes.push({ kind: 'move-started', partition, from: after.moving.from, to: after.moving.to });
  }
  return changes;
}

/** Returns true if two roster nodes are equal. The order of their addresses does not matter. */
export function isSameNode(a: RosterNode, b: RosterNode): boolean {
  const addresses = (node: RosterNode): string =>
    JSON.stringify(Object.entries(node.addresses).toSorted(([x], [y]) => (x < y ? -1 : 1)));
  return (
    a.storageId === b.storageId &&
    a.zone === b.zone &&
    a.rack === b.rack &&
    a.capacity === b.capacity &&
    a.state === b.state &&
    a.probation === b.probation &&
    addresses(a) === addresses(b)
  );
}
