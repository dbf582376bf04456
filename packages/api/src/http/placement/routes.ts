import type { FastifyReply, FastifyRequest } from 'fastify';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { spacesAnswer } from '../long-lists.js';
import { routesOf } from '../route-helpers.js';
import { ref } from '@engram/contract/schemas/shared';
import { missingFields } from '../spaces/fields.js';
import { balanceFields, lagFields, partitionFields, placedSpaceFields, replicationFields } from './fields.js';
import * as schemas from '@engram/contract/schemas/placement';

const tags = ['Placement'];

export const permissions: RoutePermissions = {
  clusterSpaces: 'operate',
  clusterPartitions: 'monitor',
  clusterBalance: 'monitor',
  replicationStatus: 'monitor',
  replicationLag: 'monitor',
};

/** The routes for placement and replication. A node that runs alone reports itself. */
export function routes(server: HttpServer, { engine, memoryFor, membership, placement }: RouteContext): void {
  const get = (
    name: string,
    operationId: string,
    summary: string,
    schema: object,
    answer: (request: FastifyRequest, reply: FastifyReply) => unknown,
  ): void => {
    for (const [url, id] of routesOf(name, operationId)) {
      server.get(url, { schema: { operationId: id, tags, summary, response: { 200: schema } } }, answer as never);
    }
  };
  get('spaces', 'clusterSpaces', 'List the placement of spaces', ref(schemas.PlacedSpaces), async (request, reply) => {
    const list = await memoryFor(request).listSpaces({});
    return spacesAnswer(
      reply,
      list.spaces,
      (summary) => placedSpaceFields(placement, engine.nodeId, summary),
      missingFields(list),
    );
  });
  get('partitions', 'clusterPartitions', 'List the placement of partitions', ref(schemas.Partitions), () =>
    (placement.map()?.table ?? []).map(partitionFields),
  );
  get('balance', 'clusterBalance', 'Get the balance of replicas', ref(schemas.Balance), () =>
    balanceFields(placement, engine.nodeId),
  );
  get(
    'replication/status',
    'replicationStatus',
    'Get the replication status, as this node sees it',
    ref(schemas.ReplicationStatus),
    () => replicationFields(placement, membership.mode === 'single'),
  );
  get('replication/lag', 'replicationLag', 'Get the replication lag of other nodes', ref(schemas.ReplicationLag), () =>
    lagFields(placement),
  );
}
