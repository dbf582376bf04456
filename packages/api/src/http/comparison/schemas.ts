/** The JSON schemas of the routes that say whether copies are equal. */
import { Type } from 'typebox';
import { ref } from '../schemas.js';

const Node = Type.String({ description: 'A node id.' });

export const NodeComparison = Type.Object(
  {
    node: Node,
    equal: Type.Integer({ description: 'How often a copy was found equal since this node started.' }),
    repaired: Type.Integer({ description: 'Records that were repaired since then.' }),
    different: Type.Integer({ description: 'Copies that differ at present.' }),
    waiting: Type.Integer({ description: 'Copies that are yet to be compared.' }),
    failing: Type.Array(Node, {
      description: 'Nodes that are alive and did not answer the last comparison. The log says why.',
    }),
  },
  { $id: 'NodeComparison', description: 'What a node found in the copies of the partitions that it leads.' },
);

export const Convergence = Type.Object(
  {
    converged: Type.Boolean({ description: 'Whether every copy in the cluster was compared and found equal.' }),
    divergence_count: Type.Integer({ description: 'Copies that differ from their primary. They are being repaired.' }),
    waiting: Type.Integer({ description: 'Copies that are yet to be compared, for example since a node was away.' }),
    nodes: Type.Array(ref(NodeComparison)),
    without_primary: Type.Integer({
      description: 'Partitions that no node leads at the moment, so nobody compares their copies.',
    }),
    missing_nodes: Type.Array(Node, { description: 'Nodes that did not answer, so nothing is known of their copies.' }),
  },
  { $id: 'Convergence', description: 'Whether all copies are equal.' },
);

export const Divergence = Type.Array(
  Type.Object({
    partition: Type.Integer(),
    space_id: Type.Optional(Type.String({ description: 'Absent when the node that answers knows no space of it.' })),
    node_a: Type.String({ description: 'The primary.' }),
    node_b: Type.String({ description: 'The node whose copy differs.' }),
    divergence_type: Type.Literal('records'),
  }),
  { $id: 'Divergence', description: 'The copies that differ from their primary, by space.' },
);

export const comparisonSchemas = [NodeComparison, Convergence, Divergence] as const;
