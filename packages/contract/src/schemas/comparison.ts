/** The JSON schemas of the routes that say whether copies are equal. */
import { Type } from 'typebox';
import { ref } from './shared.js';

const Node = Type.String({ description: 'A node id.' });

export const NodeComparison = Type.Object(
  {
    node: Node,
    equal: Type.Integer({ description: 'Comparisons that found a replica equal since this node started.' }),
    repaired: Type.Integer({ description: 'Records that were repaired since then.' }),
    different: Type.Integer({ description: 'Replicas that have diverged.' }),
    waiting: Type.Integer({ description: 'Replicas that await comparison.' }),
    failing: Type.Array(Node, {
      description: 'Nodes that are alive and did not answer the last comparison. The log says why.',
    }),
  },
  {
    $id: 'NodeComparison',
    description: "The results of a node's replica comparisons for the partitions that it leads.",
  },
);

export const Convergence = Type.Object(
  {
    converged: Type.Boolean({ description: 'Whether every replica in the cluster was compared and found equal.' }),
    divergence_count: Type.Integer({
      description: 'Replicas that differ from their primary. They are being repaired.',
    }),
    waiting: Type.Integer({ description: 'Replicas that await comparison, for example after a node was down.' }),
    nodes: Type.Array(ref(NodeComparison)),
    without_primary: Type.Integer({
      description: 'Partitions without a primary, whose replicas are not compared.',
    }),
    missing_nodes: Type.Array(Node, {
      description: 'Nodes that did not respond, so the state of their replicas is unknown.',
    }),
  },
  { $id: 'Convergence', description: 'Whether all replicas are equal.' },
);

export const Divergence = Type.Array(
  Type.Object({
    partition: Type.Integer(),
    space_id: Type.Optional(Type.String({ description: 'Absent when the node that answers knows no space of it.' })),
    node_a: Type.String({ description: 'The primary.' }),
    node_b: Type.String({ description: 'The node whose replica differs.' }),
    divergence_type: Type.Literal('records'),
  }),
  { $id: 'Divergence', description: 'The replicas that differ from their primary, by space.' },
);

export const comparisonSchemas = [NodeComparison, Convergence, Divergence] as const;
