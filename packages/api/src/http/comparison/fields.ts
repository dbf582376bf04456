import type { ComparisonReport, PlacementView } from '@engram/cluster/internal/node';
import type { NodeId } from '@engram/kernel';
import type { Static } from 'typebox';
import type * as schemas from '@engram/contract/schemas/comparison';

export function comparisonFields(
  node: NodeId,
  { equal, repaired, different, waiting, failing }: ComparisonReport,
): Static<typeof schemas.NodeComparison> {
  return { node, equal, repaired, different: different.length, waiting, failing: [...failing] };
}

export function convergenceFields(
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
