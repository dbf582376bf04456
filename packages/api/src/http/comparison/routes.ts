import type { ComparisonReport, PlacementView } from '@engram/cluster/node';
import type { NodeId } from '@engram/kernel';
import type { Static } from 'typebox';
import * as schemas from './schemas.js';
import type { HttpServer, RouteContext } from '../context.js';
import { rejectCrossOrigin } from '../cross-origin.js';
import { ref } from '../schemas.js';
import { routesOf } from '../routes/routes-of.js';

const tags = ['Cluster'];

/** The routes that say whether all copies are equal. They ask all nodes, because each one only knows its partitions. */
export function comparisonRoutes(server: HttpServer, { operator, placement, engine }: RouteContext): void {
  for (const [url, operationId] of routesOf('gossip/health', 'gossipHealth'))
    server.get(
      url,
      {
        schema: {
          operationId,
          tags,
          summary: 'Get the replica comparison status of this node',
          description: 'It asks no other node. A node that runs alone has no copies to compare.',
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
            'Copies are compared by themselves every few seconds after a write, and after a node was away. Under a constant load some are always waiting for it.',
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
          description:
            'They are repaired by themselves. Those that stay in this list need somebody to look at the disks.',
          response: { 200: ref(schemas.Divergence) },
        },
      },
      async () => {
        const reports = await operator.compareReplicas(false);
        return [...reports].flatMap(([primary, report]) =>
          (report?.different ?? []).flatMap(({ partition, node }) => {
            const copy = { partition, node_a: primary, node_b: node, divergence_type: 'records' as const };
            const spaces = engine.spaces().filter(({ space }) => placement.partitionOf(space) === partition);
            return spaces.length === 0 ? [copy] : spaces.map(({ space }) => ({ ...copy, space_id: space }));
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
          description: 'Those that were equal too. `/api/v1/cluster/convergence` says when it is done.',
          response: { 202: ref(schemas.Convergence) },
        },
      },
      async (request, reply) => {
        rejectCrossOrigin(request);
        reply.code(202);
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

function comparisonFields(
  node: NodeId,
  { equal, repaired, different, waiting, failing }: ComparisonReport,
): Static<typeof schemas.NodeComparison> {
  return { node, equal, repaired, different: different.length, waiting, failing: [...failing] };
}

function convergenceFields(
  reports: ReadonlyMap<NodeId, ComparisonReport | undefined>,
  placement: PlacementView,
): Static<typeof schemas.Convergence> {
  const nodes = [...reports].flatMap(([node, report]) => (report ? [comparisonFields(node, report)] : []));
  const missing = [...reports].filter(([, report]) => report === undefined).map(([node]) => node);
  const [different, waiting] = [sum(nodes, 'different'), sum(nodes, 'waiting')];
  // While a primary changes, two nodes may count a partition, or none.
  const leading = [...reports.values()].reduce((total, report) => total + (report?.leading ?? 0), 0);
  const withoutPrimary = Math.max(0, (placement.map()?.table.length ?? 0) - leading);
  return {
    converged: different + waiting + missing.length + withoutPrimary === 0,
    without_primary: withoutPrimary,
    divergence_count: different,
    waiting,
    nodes,
    missing_nodes: missing,
  };
}

function sum(nodes: readonly Static<typeof schemas.NodeComparison>[], key: 'different' | 'waiting'): number {
  return nodes.reduce((total, node) => total + node[key], 0);
}
