/** Converts the state of the cluster to JSON. */
import {
  countsOfCluster,
  type ClusterEvent,
  type Membership,
  type MemberView,
} from '@engram/cluster/internal/membership';
import { placementOf, type PlacementView } from '@engram/cluster/internal/node';
import type { DiscoveryHealth, SourceHealth } from '@engram/discovery';
import type { SpaceList } from '@engram/engine';
import type { Account } from '@engram/engine/internal/node';
import type { SpaceSummary } from '@engram/memory';
import type { Static } from 'typebox';
import { httpOf } from '../../health/advertised-addresses.js';
import { nodeRolesOf, rosterStateOf, type RosterState } from '../../health/cluster-admin.js';
import { clusterProblems, clusterWarnings } from '../../health/conditions.js';
import { underReplicatedIn } from '../../health/node-health.js';
import { nodesWithoutRoom } from '../../health/room.js';
import { filterInTurns } from '../long-lists.js';
import { formatTimestamp } from '@engram/common/rfc3339';
import type { ClusterSummary } from '@engram/contract/schemas/cluster';
import type * as schemas from '@engram/contract/schemas/cluster';
import { serviceFields, type Asker, type ShownNode } from './service.js';

const spacesPrintedMax = 1_000;

/** All nodes as the local node sees them, with their states in the cluster map. */
export function nodesFields(membership: Membership, placement: PlacementView): Static<typeof schemas.ClusterNodes> {
  const map = placement.map();
  const nodes = membership.nodes();
  return nodes.map((node) => nodeFields(callable(node, nodes), map && rosterStateOf(map, node.id)));
}

/** Leaves out an HTTP address under which a tool would reach the local node in place of this one. */
export function callable(node: MemberView, nodes: readonly MemberView[]): MemberView {
  if (node.services === undefined || httpOf(node, nodes) !== undefined) return node;
  const { http: _, ...services } = node.services;
  return { ...node, services };
}

function nodeFields(
  {
    id,
    state,
    self,
    address,
    services,
    isInMinorityMode,
    isIncompatible,
    keyIds,
    epoch,
    incarnation,
    changedAtMs,
  }: MemberView,
  roster: RosterState | undefined,
): Static<typeof schemas.ClusterNode> {
  return {
    id,
    state,
    ...(roster !== undefined && { roster }),
    self,
    ...(isInMinorityMode === true && { minority_mode: true }),
    ...(isIncompatible === true && { incompatible: true }),
    ...(keyIds && { keys: [...keyIds] }),
    ...(address === undefined ? {} : { address }),
    ...services,
    epoch,
    incarnation,
    changed_at: formatTimestamp(changedAtMs),
  };
}

/** A node with its replicas and spaces, as far as the answering node knows the map and could list the spaces. */
export async function nodeDetailFields(
  node: MemberView,
  placement: PlacementView,
  { spaces, missing }: SpaceList,
): Promise<Static<typeof schemas.ClusterNodeDetail>> {
  const map = placement.map();
  const { state, primaries, copies } = map ? nodeRolesOf(map, node.id) : { state: undefined, primaries: 0, copies: 0 };
  const leads = ({ space }: SpaceSummary): boolean =>
    map ? placementOf(placement, space)?.primary === node.id : node.self;
  const led = await filterInTurns(spaces, leads);
  return {
    ...nodeFields(node, state),
    ...(state !== undefined && { primaries, copies }),
    primary_spaces: led.slice(0, spacesPrintedMax).map(({ space }) => space),
    partial: led.length > spacesPrintedMax || missing.some(({ node: missed }) => missed === node.id),
  };
}

export function membersFields(membership: Membership, placement: PlacementView): Static<typeof schemas.ClusterMembers> {
  return { mode: membership.mode, ...nameOf(membership), members: nodesFields(membership, placement) };
}

export function clusterSummaryFields(
  account: Account,
  membership: Membership,
  placement: PlacementView,
): Static<typeof ClusterSummary> {
  const { totalNodes, aliveNodes, suspectNodes, deadNodes } = countsOfCluster(membership);
  const withoutRoom = [...nodesWithoutRoom(membership)].map(([node, { reason }]) => ({ node, reason }));
  return {
    ...nameOf(membership),
    ...belongingOf(membership),
    status: account.clusterStatus,
    quorum: account.hasQuorum,
    ...coordinatorFields(placement),
    under_replicated: underReplicatedIn(placement),
    ...(withoutRoom.length > 0 && { without_room: withoutRoom }),
    total_nodes: totalNodes,
    alive_nodes: aliveNodes,
    suspect_nodes: suspectNodes,
    dead_nodes: deadNodes,
  };
}

export function coordinatorFields({ coordinator }: PlacementView): Pick<Static<typeof ClusterSummary>, 'coordinator'> {
  if (coordinator === undefined) return {};
  const { name, problem } = coordinator;
  return { coordinator: { name, ...(problem !== undefined && { problem }) } };
}

export function clusterHealthFields(
  account: Account,
  shown: ShownNode,
  asker: Asker,
  nowMs: number,
): Static<typeof schemas.ClusterHealth> {
  const { membership, placement } = shown;
  const { formats } = placement;
  const problems = clusterProblems(membership);
  const warnings = clusterWarnings(membership, placement);
  return {
    mode: membership.mode,
    ...clusterSummaryFields(account, membership, placement),
    service: serviceFields(account, shown, asker),
    ...(problems.length > 0 && { problems }),
    ...(warnings.length > 0 && { warnings }),
    ...(formats && {
      format: {
        finalized: formats.finalized,
        possible: formats.possible,
        held_back_by: formats.heldBackBy.map(({ node }) => node),
      },
    }),
    nodes: nodesFields(membership, placement).map((node) => ({
      ...node,
      ...(node.address !== undefined && { addr: node.address }),
      last_seen: node.state === 'alive' ? 0 : Math.max(0, Math.ceil((nowMs - Date.parse(node.changed_at)) / 1_000)),
    })),
  };
}

export function clusterEventFields({ type, node, atMs, detail }: ClusterEvent): Static<typeof schemas.ClusterEvent> {
  return {
    type,
    at: formatTimestamp(atMs),
    node: nodeFields(node, undefined),
    ...(detail !== undefined && { detail }),
  };
}

export function discoveryHealthFields(health: DiscoveryHealth | undefined): Static<typeof schemas.DiscoveryHealth> {
  const { sources, endpoints, complete } = health ?? { sources: [], endpoints: 0, complete: true };
  return { status: discoveryStatus(sources), endpoints, complete, sources: sources.map(sourceFields) };
}

/** One source that answers is enough to find other nodes. */
function discoveryStatus(sources: readonly SourceHealth[]): 'healthy' | 'degraded' | 'failing' {
  const failing = sources.filter(({ state }) => state === 'failing').length;
  return failing === 0 ? 'healthy' : failing < sources.length ? 'degraded' : 'failing';
}

function sourceFields({
  source,
  state,
  total,
  reachable,
  watching,
  registered,
  lastRefreshAtMs,
  nextRefreshAtMs,
  lastError,
  consecutiveFailures,
  notes,
}: SourceHealth): Static<typeof schemas.DiscoverySource> {
  return {
    source,
    state,
    total,
    reachable: reachable ?? 0,
    watching,
    registered,
    ...(lastRefreshAtMs !== undefined && { last_refresh: formatTimestamp(lastRefreshAtMs) }),
    ...(nextRefreshAtMs !== undefined && { next_refresh: formatTimestamp(nextRefreshAtMs) }),
    ...(lastError !== undefined && { last_error: lastError }),
    consecutive_failures: consecutiveFailures,
    notes: [...notes],
  };
}

function belongingOf(membership: Membership): {
  cluster_id?: string;
  state?: 'forming' | 'joined';
  waiting_for?: string;
} {
  const formation = membership.formation();
  if (formation === undefined) return {};
  const { state, clusterId, reason } = formation;
  return {
    ...(clusterId !== undefined && { cluster_id: clusterId }),
    state,
    ...(state === 'forming' && { waiting_for: reason }),
  };
}

function nameOf({ cluster }: Membership): { cluster?: string } {
  return cluster === undefined ? {} : { cluster };
}
