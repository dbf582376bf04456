import type { AdminCommand } from '@engram/cluster/internal/core';
import { EngramError, parseNodeId, parseSpaceId, type NodeId, type SpaceId } from '@engram/kernel';
import type { ClusterMap, ClusterPolicies } from '@engram/placement';
import { Type } from 'typebox';
import { httpOf } from '../../health/advertised-addresses.js';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { allowNoBody, routesOf } from '../route-helpers.js';
import { NodeParams, ref, SpaceParams } from '@engram/contract/schemas/shared';
import {
  dutyFields,
  rebalancePlanFields,
  rebalanceStartedFields,
  rebalanceStatusFields,
  repairFields,
  replicationConfigFields,
} from './fields.js';
import { withProvisionalWrites } from './provisional-duties.js';
import * as schemas from '@engram/contract/schemas/operations';

const tags = ['Operations'];
const errors = [
  'runs_alone',
  'not_ready',
  'node_not_found',
  'precondition_failed',
  'unavailable',
  'overloaded',
] as const;
const anyNode = 'Any node accepts the request, and a majority of the voters must agree. It is idempotent.';

export const permissions: RoutePermissions = {
  drainNode: 'operate',
  undrainNode: 'operate',
  decommissionNode: 'operate',
  drainStatus: 'monitor',
  decommissionStatus: 'monitor',
  shutdownNode: 'operate',
  rebalance: 'operate',
  rebalanceStatus: 'monitor',
  retryRebalance: 'operate',
  pauseRebalance: 'operate',
  resumeRebalance: 'operate',
  promoteReplica: 'operate',
  repairReplication: 'operate',
  replicationConfig: 'monitor',
  setReplicationConfig: 'operate',
  finalizeUpgrade: 'operate',
};

/** The routes for admin commands. Any node accepts them and answers at once. Clients poll for the progress. */
export function routes(server: HttpServer, context: RouteContext): void {
  nodeOperations(server, context);
  moveOperations(server, context);
  replicationOperations(server, context);
  upgradeOperations(server, context);
}

/** @throws EngramError `not_ready`, `runs_alone` */
function mapOf({ placement, membership }: RouteContext): ClusterMap {
  const map = placement.map();
  if (map) return map;
  if (membership.mode === 'single')
    throw new EngramError('runs_alone', 'this node runs alone, so there is no cluster to inspect or change', {
      hint: 'Ask a node of a cluster.',
    });
  throw new EngramError('not_ready', 'this node does not know the map of the cluster yet', {
    hint: 'GET /api/v1/cluster/health says what it waits for. A new cluster is formed with POST /api/v1/cluster/initialize, on one node.',
  });
}

function nodeOperations(server: HttpServer, context: RouteContext): void {
  const { operator, engine } = context;
  const duties = (node: NodeId) => {
    const fields = dutyFields(context, mapOf(context), node, engine.nodeId);
    if (!fields)
      throw new EngramError('node_not_found', `the cluster has no node ${node}`, {
        hint: 'GET /api/v1/cluster/nodes lists those it has.',
        details: { node },
      });
    return withProvisionalWrites(context, fields);
  };

  const verb = (
    name: 'drain' | 'undrain' | 'decommission',
    summary: string,
    description: string,
    verbOf: (node: NodeId, force: boolean) => AdminCommand,
  ): void => {
    for (const [url, operationId] of routesOf(`nodes/:id/${name}`, `${name}Node`)) {
      server.post(
        url,
        {
          config: { errors },
          schema: {
            operationId,
            tags,
            summary,
            description: `${description} ${anyNode}`,
            params: NodeParams,
            ...(name === 'decommission' && {
              querystring: Type.Object({
                force: Type.Optional(
                  Type.Boolean({ description: 'Proceed even if fewer nodes than replicas would remain.' }),
                ),
              }),
            }),
            response: { 202: ref(schemas.NodeDuties) },
          },
        },
        async (request, reply) => {
          rejectCrossOrigin(request);
          mapOf(context);
          const node = parseNodeId(request.params.id);
          await operator.execute(verbOf(node, (request.query as { force?: boolean }).force === true));
          reply.code(202);
          return duties(node);
        },
      );
    }
  };
  verb(
    'drain',
    'Drain a node of its primaries',
    'Its replicas stay. Use it for upgrades and maintenance; it persists across restarts until the node is undrained.',
    (node) => ({ kind: 'drain', node }),
  );
  verb('undrain', 'Cancel a drain', 'Also cancels a decommission, while the node is in the roster.', (node) => ({
    kind: 'undrain',
    node,
  }));
  verb(
    'decommission',
    'Decommission a node',
    'Its replicas move to other nodes first. Refused if too few nodes would remain for the replication factor.',
    (node, force) => ({ kind: 'decommission', node, force }),
  );

  for (const name of ['drain', 'decommission'] as const) {
    for (const [url, operationId] of routesOf(`nodes/:id/${name}/status`, `${name}Status`)) {
      server.get(
        url,
        {
          config: { errors: ['not_ready', 'node_not_found', 'runs_alone'] },
          schema: {
            operationId,
            tags,
            summary: `Get the progress of a ${name}`,
            params: NodeParams,
            response: { 200: ref(schemas.NodeDuties) },
          },
        },
        ({ params }) => duties(parseNodeId(params.id)),
      );
    }
  }

  for (const [url, operationId] of routesOf('nodes/:id/shutdown', 'shutdownNode')) {
    server.post(
      url,
      {
        config: { errors: ['node_not_found'] },
        schema: {
          operationId,
          tags,
          summary: 'Stop a node',
          description: 'Only the node itself can be stopped; any other node returns its address.',
          params: NodeParams,
          response: {
            202: Type.Object(
              { status: Type.Literal('shutting_down'), node: Type.String() },
              { description: 'The node is stopping.' },
            ),
          },
        },
      },
      (request, reply) => {
        rejectCrossOrigin(request);
        const node = parseNodeId(request.params.id);
        if (node !== engine.nodeId) throw notHere(context, node, request.protocol);
        reply.raw.once('close', context.onShutdownRequested);
        reply.code(202);
        return { status: 'shutting_down' as const, node };
      },
    );
  }
}

function notHere({ membership, engine }: RouteContext, node: NodeId, scheme: string): EngramError {
  const known = membership.node(node);
  if (known === undefined)
    return new EngramError('node_not_found', `this node does not know the node ${node}`, { details: { node } });
  const http = httpOf(known, membership.nodes());
  return new EngramError(
    'invalid_argument',
    `this is ${engine.nodeId}, and only ${node} itself can be told to stop ${node}`,
    {
      hint:
        http === undefined
          ? 'POST /api/v1/shutdown on the machine of that node.'
          : `POST ${scheme}://${http}/api/v1/shutdown.`,
    },
  );
}

function moveOperations(server: HttpServer, context: RouteContext): void {
  const { operator } = context;

  for (const [url, operationId] of routesOf('rebalance', 'rebalance')) {
    server.post(
      url,
      {
        config: { errors },
        schema: {
          operationId,
          tags,
          summary: 'Rebalance replicas and primaries now',
          description:
            'Rebalancing starts automatically a few seconds after nodes join or leave; this starts it now. `dry_run` returns the plan and moves nothing. It has no effect while a rebalance is running.',
          querystring: Type.Object({ dry_run: Type.Optional(Type.Boolean()) }),
          response: { 200: ref(schemas.RebalancePlan), 202: ref(schemas.RebalanceStarted) },
        },
      },
      async (request, reply) => {
        rejectCrossOrigin(request);
        const map = mapOf(context);
        if (request.query.dry_run === true) return rebalancePlanFields(context, map) as never;
        if (map.movesPaused)
          throw new EngramError('precondition_failed', 'moves are paused in this cluster', {
            hint: 'POST /api/v1/cluster/rebalance/resume first.',
          });
        await operator.execute({ kind: 'plan-moves' });
        reply.code(202);
        return rebalanceStartedFields(context, map) as never;
      },
    );
  }

  for (const [url, operationId] of routesOf('rebalance/status', 'rebalanceStatus')) {
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'Get the rebalancing status',
          response: { 200: ref(schemas.RebalanceStatus) },
        },
      },
      () => rebalanceStatusFields(context, context.placement.map()),
    );
  }

  for (const [url, operationId] of routesOf('rebalance/retry', 'retryRebalance')) {
    server.post(
      url,
      {
        config: { errors },
        schema: {
          operationId,
          tags,
          summary: 'Retry pending replica moves',
          description:
            'Pending moves are planned again every second. This request does not wait for membership to settle.',
          response: { 202: ref(schemas.RebalanceStatus) },
        },
      },
      async (request, reply) => {
        rejectCrossOrigin(request);
        mapOf(context);
        await operator.execute({ kind: 'plan-moves' });
        reply.code(202);
        return rebalanceStatusFields(context, mapOf(context));
      },
    );
  }

  const pausing = {
    pause: { verb: { kind: 'pause-moves' }, status: 'paused' },
    resume: { verb: { kind: 'resume-moves' }, status: 'resumed' },
  } as const satisfies Record<string, { readonly verb: AdminCommand; readonly status: string }>;
  for (const [name, { verb, status }] of Object.entries(pausing)) {
    for (const [url, operationId] of routesOf(`rebalance/${name}`, `${name}Rebalance`)) {
      server.post(
        url,
        {
          config: { errors },
          schema: {
            operationId,
            tags,
            summary: name === 'pause' ? 'Pause replica moves' : 'Resume replica moves',
            description: `For the whole cluster, across restarts. Moves in progress finish; draining continues, decommissioning waits. ${anyNode}`,
            response: { 202: ref(schemas.MovesPaused) },
          },
        },
        async (request, reply) => {
          rejectCrossOrigin(request);
          mapOf(context);
          const { changed } = await operator.execute(verb);
          reply.code(202);
          return { status, changed };
        },
      );
    }
  }
}

/** A misspelled space also maps to a partition, so the command would move the primary of other spaces. */
async function refuseUnknown(memory: ReturnType<RouteContext['memoryFor']>, space: SpaceId): Promise<void> {
  try {
    await memory.space(space);
  } catch (error) {
    // The primary can be changed even while the space cannot be read.
    if (error instanceof EngramError && error.code === 'space_not_found') throw error;
  }
}

function replicationOperations(server: HttpServer, context: RouteContext): void {
  const { operator, placement } = context;

  for (const [url, operationId] of routesOf('spaces/:space/promote-replica', 'promoteReplica')) {
    server.post(
      url,
      {
        config: { errors: [...errors, 'space_not_found'] },
        preValidation: allowNoBody,
        schema: {
          operationId,
          tags,
          summary: 'Promote a replica of a space to primary',
          description:
            'The current primary hands over, and no acknowledged write is lost: if the named replica is behind, an up-to-date one is promoted instead. A dead primary is replaced automatically. Rebalancing may move the primary again.',
          params: SpaceParams,
          body: ref(schemas.PromoteReplica),
          response: { 202: ref(schemas.PromotionStarted) },
        },
      },
      async (request, reply) => {
        rejectCrossOrigin(request);
        const map = mapOf(context);
        const space = parseSpaceId(request.params.space);
        const { node, new_replica_node } = request.body as { node?: string; new_replica_node?: string };
        const named = node ?? new_replica_node;
        await refuseUnknown(context.memoryFor(request), space);
        const partition = placement.partitionOf(space);
        const { changed } = await operator.execute({
          kind: 'promote',
          partition,
          to: named === undefined ? undefined : parseNodeId(named),
        });
        reply.code(202);
        return {
          status: changed ? ('promoting' as const) : ('unchanged' as const),
          space_id: space,
          partition,
          primary_node: map.table[partition]!.primary,
        };
      },
    );
  }

  for (const [url, operationId] of routesOf('replication/repair', 'repairReplication')) {
    server.post(
      url,
      {
        config: { errors },
        schema: {
          operationId,
          tags,
          summary: 'Restore missing replicas now',
          description:
            'Repair starts automatically a few seconds after a node is lost for good or a new one joins; this starts it now. A replica that only lags catches up by itself.',
          response: { 202: ref(schemas.RepairStarted) },
        },
      },
      async (request, reply) => {
        rejectCrossOrigin(request);
        const map = mapOf(context);
        await operator.execute({ kind: 'plan-moves' });
        reply.code(202);
        return repairFields(context, map, (await context.memoryFor(request).listSpaces({})).spaces);
      },
    );
  }

  for (const [url, operationId] of routesOf('replication/config', 'replicationConfig')) {
    server.get(
      url,
      {
        config: { errors: ['not_ready', 'runs_alone'] },
        schema: {
          operationId,
          tags,
          summary: 'Get the replication settings',
          response: { 200: ref(schemas.ReplicationConfig) },
        },
      },
      () => replicationConfigFields(mapOf(context), operator),
    );
    server.post(
      url,
      {
        config: { errors },
        schema: {
          operationId: `set${operationId[0]!.toUpperCase()}${operationId.slice(1)}`,
          tags,
          summary: 'Change the replication settings',
          description: `Needs a cluster. Replicas are added or removed to match the factor, without downtime. ${anyNode}`,
          body: ref(schemas.ReplicationConfigPatch),
          response: { 200: ref(schemas.ReplicationConfig) },
        },
      },
      async (request) => {
        rejectCrossOrigin(request);
        mapOf(context);
        const { factor, ack, partition_policy, strategy, batch_size } = request.body as {
          strategy?: 'random' | 'rack_aware' | 'zone_aware';
          factor?: number;
          ack?: 'local' | 'replica' | 'quorum' | 'all';
          partition_policy?: 'majority' | 'available';
          batch_size?: number;
        };
        const policies: Partial<ClusterPolicies> = {
          ...(factor !== undefined && { followersWanted: factor }),
          ...(ack !== undefined && { ack }),
          ...(partition_policy !== undefined && { partitionPolicy: partition_policy }),
          ...(strategy !== undefined && { strategy }),
        };
        if (Object.keys(policies).length > 0) await operator.execute({ kind: 'set-policies', policies });
        if (batch_size !== undefined) operator.batchEntries = batch_size;
        return replicationConfigFields(mapOf(context), operator);
      },
    );
  }
}

function upgradeOperations(server: HttpServer, context: RouteContext): void {
  for (const [url, operationId] of routesOf('finalize-upgrade', 'finalizeUpgrade')) {
    server.post(
      url,
      {
        config: { errors },
        schema: {
          operationId,
          tags,
          summary: 'Finalize an upgrade',
          description: `Until then, every node can go back to the release before. Afterwards a node with that release is refused. ${anyNode}`,
          response: { 200: ref(schemas.UpgradeFinalized) },
        },
      },
      async (request) => {
        rejectCrossOrigin(request);
        const { changed, format } = await finalizeUpgrade(context);
        return { status: changed ? ('finalized' as const) : ('nothing_to_finalize' as const), format };
      },
    );
  }
}

async function finalizeUpgrade(context: RouteContext): Promise<{ readonly changed: boolean; readonly format: number }> {
  if (context.membership.mode === 'single' && !context.placement.map()) return context.engine.finalizeUpgrade();
  mapOf(context);
  const { changed } = await context.operator.execute({ kind: 'finalize-upgrade' });
  return { changed, format: mapOf(context).format?.number ?? 1 };
}
