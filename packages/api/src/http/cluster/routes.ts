import { EngramError, parseNodeId, type NodeId } from '@engram/kernel';
import type { FastifyReply } from 'fastify';
import { Type } from 'typebox';
import { refuseSharedAddress } from '../../health/advertised-addresses.js';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { EventStream } from '../event-stream.js';
import { refuseBody, routesOf } from '../route-helpers.js';
import { NodeParams, ref } from '@engram/contract/schemas/shared';
import {
  callable,
  clusterEventFields,
  clusterHealthFields,
  discoveryHealthFields,
  membersFields,
  nodeDetailFields,
  nodesFields,
} from './fields.js';
import * as schemas from '@engram/contract/schemas/cluster';

const tags = ['Cluster'];
const alone = 'A node that runs alone answers as a cluster of itself, with `mode` `single`.';

export const permissions: RoutePermissions = {
  clusterMembers: 'monitor',
  clusterNodes: 'monitor',
  clusterHealth: 'monitor',
  clusterNode: 'monitor',
  clusterInitialize: 'operate',
  discoveryHealth: 'monitor',
  clusterConfig: 'operate',
  clusterEvents: 'monitor',
};

export function routes(
  server: HttpServer,
  {
    membership,
    memoryFor,
    effectiveConfig,
    engine,
    placement,
    accountant,
    access,
    nodeReports,
    wallClockMs,
  }: RouteContext,
): void {
  for (const [url, operationId] of routesOf('members', 'clusterMembers')) {
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'List the cluster members',
          description: alone,
          response: { 200: ref(schemas.ClusterMembers) },
        },
      },
      () => membersFields(membership, placement),
    );
  }

  for (const [url, operationId] of routesOf('nodes', 'clusterNodes')) {
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'List the members as a bare array',
          description: `Each running node is asked for its health and its use of disk and RAM, for at most two seconds. ${alone}`,
          response: { 200: ref(schemas.ClusterNodes) },
        },
      },
      () =>
        Promise.all(
          nodesFields(membership, placement).map(async (node) => ({
            ...node,
            ...(await nodeReports?.of(node.id as NodeId)),
          })),
        ),
    );
  }

  for (const [url, operationId] of routesOf('health', 'clusterHealth')) {
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'Get cluster health, as this node sees it',
          description: `Always 200: the cluster’s health is in the answer, the node’s own at \`/health\`. The other nodes are asked what they serve, for at most two seconds. ${alone}`,
          response: { 200: ref(schemas.ClusterHealth) },
        },
      },
      async ({ client }) =>
        clusterHealthFields(await accountant.account(), { engine, membership, placement }, client, wallClockMs()),
    );
  }

  server.get(
    '/api/v1/cluster/nodes/:id',
    {
      config: { errors: ['node_not_found'] },
      schema: {
        operationId: 'clusterNode',
        tags,
        summary: 'Describe a node',
        params: NodeParams,
        response: { 200: ref(schemas.ClusterNodeDetail) },
      },
    },
    async (request) => {
      const { id } = request.params;
      const node = membership.node(parseNodeId(id));
      if (node === undefined)
        throw new EngramError('node_not_found', `this node does not know the node ${id}`, { details: { node: id } });
      // Before a node has the cluster map, it cannot ask other nodes. It then answers with its local spaces.
      const { client } = request;
      const maySee = client?.may('describe') ?? true;
      const list =
        !maySee || placement.map() === undefined
          ? {
              ...(await engine.listSpaces({ within: (space) => maySee && (client?.sees(space) ?? true) })),
              missing: [],
            }
          : await memoryFor(request).listSpaces({});
      return nodeDetailFields(callable(node, membership.nodes()), placement, list);
    },
  );

  for (const [url, operationId] of routesOf('initialize', 'clusterInitialize')) {
    server.post(
      url,
      {
        config: { errors: ['not_ready', 'runs_alone', 'precondition_failed'] },
        schema: {
          operationId,
          tags,
          summary: 'Initialize the cluster',
          description:
            'This node becomes the first member, and the others join it. A node that already belongs to a cluster returns it and changes nothing, so the request is safe to repeat on the same node. Never send it to two nodes: they would form two clusters that refuse each other.',
          response: { 200: ref(schemas.ClusterInitialized) },
        },
      },
      async (request) => {
        rejectCrossOrigin(request);
        refuseBody(
          request.body,
          'forming a cluster',
          'Send none. The cluster is called what `cluster.name` says on its nodes, and its id is generated.',
        );
        if (membership.formation()?.state === 'forming') refuseSharedAddress(membership);
        const { clusterId, created } = await membership.initialize();
        return { cluster: membership.cluster ?? '', cluster_id: clusterId, created };
      },
    );
  }

  for (const [url, operationId] of routesOf('discovery/health', 'discoveryHealth')) {
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'Get the status of discovery sources',
          response: { 200: ref(schemas.DiscoveryHealth) },
        },
      },
      () => discoveryHealthFields(membership.discoveryHealth()),
    );
  }

  for (const [url, operationId] of routesOf('config', 'clusterConfig')) {
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'Get the effective configuration of this node',
          response: { 200: ref(schemas.EffectiveConfig) },
        },
      },
      () => ({
        node_id: engine.nodeId,
        seed_nodes: (effectiveConfig().find(({ path }) => path === 'cluster.discovery.static.seeds')?.value ??
          []) as string[],
        values: effectiveConfig().map(({ path, value, written, source }) => ({
          key: path,
          ...(value !== undefined && { value }),
          written,
          source,
        })),
      }),
    );
  }

  eventRoute(server, membership, placement, access);
}

function eventRoute(
  server: HttpServer,
  membership: RouteContext['membership'],
  placement: RouteContext['placement'],
  access: RouteContext['access'],
): void {
  const streams = new Set<EventStream>();
  // An open event stream would delay the shutdown of the server.
  server.addHook('preClose', async () => {
    for (const stream of streams) stream.end();
  });

  server.get(
    '/api/v1/cluster/events',
    {
      exposeHeadRoute: false,
      config: { errors: ['overloaded', 'runs_alone'] },
      schema: {
        operationId: 'clusterEvents',
        tags,
        summary: 'Stream cluster events',
        description: [
          'Server-sent events. Each event is named by its type and carries a ClusterEvent. Whoever comes back with `Last-Event-ID` gets what it missed,',
          'as long as this node still has it (the latest 1024 events since its start); everybody else first gets one event `members` with all members.',
          'A comment every 15 s keeps the connection. A reader that falls more than 1 MiB behind is cut off and may come back. A node that runs alone has no events and answers 409.',
        ].join(' '),
        headers: Type.Object({
          'last-event-id': Type.Optional(
            Type.String({ description: 'The id of the last event that was seen; browsers send it by themselves.' }),
          ),
        }),
        response: {
          200: { description: 'The events, without end.', content: { 'text/event-stream': { schema: Type.String() } } },
        },
      },
    },
    (request, reply) => {
      const { events } = membership;
      if (events === undefined) {
        throw new EngramError('runs_alone', 'this node runs alone, so it has no cluster events', {
          hint: 'Ask a node of a cluster, or start this one with --seed or cluster.enabled = true.',
        });
      }
      const lastId = request.headers['last-event-id'];
      // No other code runs between this line and the first event, so no event is lost.
      const reading = events.read(lastId, ({ id, event }) => stream.send(id, event.type, clusterEventFields(event)));
      const mayGoOn = (): boolean => access === undefined || access.isValid(request.headers.authorization);
      const stream = new EventStream({ mayGoOn, onEnd: () => (reading.stop(), void streams.delete(stream)) });
      streams.add(stream);
      if (reading.missed === undefined) stream.send(reading.latestId, 'members', membersFields(membership, placement));
      else for (const { id, event } of reading.missed) stream.send(id, event.type, clusterEventFields(event));
      return (reply as FastifyReply)
        .type('text/event-stream')
        .header('cache-control', 'no-store')
        .header('x-accel-buffering', 'no')
        .send(stream.readable) as never;
    },
  );
}
