/** The service `engram.v1.Cluster`, with the commands, permissions and audit records of the HTTP routes. */
import type { Membership } from '@engram/cluster/internal/membership';
import type { ClusterAdmin, PlacementView } from '@engram/cluster/internal/node';
import { limitInWords, type Accountant } from '@engram/engine/internal/node';
import { EngramError, parseNodeId, type NodeId } from '@engram/kernel';
import type { CallContext, CompleteHandlers } from '@engram/rpc';
import type { ClusterDefinition, ClusterNode } from '@engram/rpc/internal/node';
import type { Access } from '../access/access.js';
import type { AuditAction } from '../access/audit-log.js';
import type { Permission } from '@engram/contract/roles';
import { noClusterAdmin, nodeRolesOf } from '../health/cluster-admin.js';
import { clusterProblems, clusterWarnings } from '../health/conditions.js';
import { limitsShownMax } from '@engram/contract/schemas/service';
import { underReplicatedIn } from '../health/node-health.js';

export interface ClusterServiceParts {
  readonly membership: Membership;
  readonly placement: PlacementView;
  readonly accountant: Pick<Accountant, 'account'>;
  /** Undefined on a node that runs alone. */
  readonly operator: Pick<ClusterAdmin, 'execute'> | undefined;
  /** Undefined where everybody may do everything. */
  readonly access: Access | undefined;
}

export function clusterService(parts: ClusterServiceParts): CompleteHandlers<typeof ClusterDefinition> {
  const { membership, placement, accountant, operator = noClusterAdmin, access } = parts;

  function nodeOf(id: NodeId): ClusterNode {
    const map = placement.map();
    const { state = '', primaries = 0, copies = 0, votes = false } = map ? nodeRolesOf(map, id) : {};
    return { id, liveness: membership.stateOf(id) ?? '', state, primaries, replicas: copies, voter: votes };
  }

  /** Returns who calls, for the audit log. @throws EngramError `unauthenticated`, `forbidden` */
  function authorize(call: CallContext, permission: Permission, what: string): Omit<AuditAction, 'result'> {
    const client = access?.clientOf(call.header('authorization'));
    const action = { key: client?.id || '-', ...(client && { name: client.name }), what, request: call.requestId };
    if (client?.may(permission) === false) access?.audit.refused({ ...action, result: 'forbidden' }, permission);
    client?.mustBeAllowed(permission);
    return action;
  }

  /** Nothing is administered before it is recorded. */
  async function operate(call: CallContext, what: string, id: string, work: (node: NodeId) => Promise<unknown>) {
    const allowed = authorize(call, 'operate', what);
    const node = parseNodeId(id);
    const action = { ...allowed, path: `nodes/${node}` };
    await access?.audit.record({ ...action, result: 'begun' });
    try {
      await work(node);
    } catch (error) {
      access?.audit.follow({ ...action, result: error instanceof EngramError ? error.code : 'internal' });
      throw error;
    }
    access?.audit.follow({ ...action, result: 'done' });
    return { node: nodeOf(node) };
  }

  return {
    addNode: ({ nodeId }, call) =>
      operate(call, 'addNode', nodeId, async (node) => {
        if (placement.map() && nodeOf(node).state === '')
          throw new EngramError('node_not_found', `no node ${node} has joined the cluster`, {
            hint: 'Start it with the seeds and the key of this cluster, and call again.',
            details: { node },
          });
        await operator.execute({ kind: 'undrain', node });
        await operator.execute({ kind: 'plan-moves' });
      }),
    removeNode: ({ nodeId, force }, call) =>
      operate(call, 'removeNode', nodeId, (node) => operator.execute({ kind: 'decommission', node, force })),
    async getClusterHealth(_request, call) {
      authorize(call, 'monitor', 'getClusterHealth');
      const account = await accountant.account();
      return {
        status: account.clusterStatus,
        quorum: account.hasQuorum,
        underReplicated: underReplicatedIn(placement),
        summary: account.summary,
        limits: account.limits.slice(0, limitsShownMax).map((limit) => limitInWords(limit, account.partitions)),
        afterLoss: account.lossSummary,
        nodes: membership.nodes().map(({ id }) => nodeOf(id)),
        problems: clusterProblems(membership),
        warnings: clusterWarnings(membership, placement),
      };
    },
  };
}
