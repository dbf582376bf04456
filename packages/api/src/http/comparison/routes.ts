import type { ComparisonReport } from '@engram/cluster/internal/node';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { routesOf } from '../route-helpers.js';
import { ref } from '@engram/contract/schemas/shared';
import { comparisonFields, convergenceFields } from './fields.js';
import * as schemas from '@engram/contract/schemas/comparison';

const tags = ['Cluster'];

export const permissions: RoutePermissions = {
  gossipHealth: 'monitor',
  clusterConvergence: 'monitor',
  clusterDivergence: 'monitor',
  compareReplicas: 'operate',
};

/** The routes that say whether all copies are equal. They ask all nodes, because each one only knows its partitions. */
export function routes(server: HttpServer, { operator, placement, engine }: RouteContext): void {
  for (const [url, operationId] of routesOf('gossip/health', 'gossipHealth'))
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'Get the replica comparison status of this node',
          description: 'It contacts no other node. A single node has no replicas to compare.',
          response: { 200: ref(schemas.NodeComparison) },
        },
      },
      () => comparisonFields(engine.nodeId, placement.comparisons() ?? noComparisons),
    );

  for (const [url, operationId] of routesOf('convergence', 'clusterConvergence'))
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'Check whether all replicas have converged',
          description:
            'Replicas are compared automatically every few seconds after a write, and after a node was down. Under constant load, some always await comparison.',
          response: { 200: ref(schemas.Convergence) },
        },
      },
      async () => convergenceFields(await operator.compareReplicas(false), placement),
    );

  for (const [url, operationId] of routesOf('divergence', 'clusterDivergence'))
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'List diverged replicas',
          description: 'They are repaired automatically. If one stays in this list, check the disks.',
          response: { 200: ref(schemas.Divergence) },
        },
      },
      async () => {
        const reports = await operator.compareReplicas(false);
        return [...reports].flatMap(([primary, report]) =>
          (report?.different ?? []).flatMap(({ partition, node }) => {
            const copy = { partition, node_a: primary, node_b: node, divergence_type: 'records' as const };
            const spaces = engine.spaceDirectory.spacesOf(partition);
            return spaces.length === 0 ? [copy] : spaces.map((space) => ({ ...copy, space_id: space }));
          }),
        );
      },
    );

  for (const [url, operationId] of routesOf('gossip/full-sync', 'compareReplicas'))
    server.post(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'Compare all replicas now',
          description:
            'Those that were equal too, and each node verifies the checksums of its memories. `/api/v1/cluster/convergence` says when it is done. Patterns are gossiped separately, in every round.',
          response: { 202: ref(schemas.Convergence) },
        },
      },
      async (request, reply) => {
        rejectCrossOrigin(request);
        reply.code(202);
        // A node that runs alone compares nothing, and verifies its memories all the same.
        void engine.scrub.now();
        return convergenceFields(await operator.compareReplicas(true), placement);
      },
    );
}

const noComparisons: ComparisonReport = {
  rounds: 0,
  bytes: 0,
  equal: 0,
  repaired: 0,
  different: [],
  leading: 0,
  waiting: 0,
  failing: [],
};
