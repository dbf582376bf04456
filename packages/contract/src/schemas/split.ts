/** The JSON schemas of the routes about a split network. */
import { Type } from 'typebox';
import { Coordinator } from './cluster.js';
import { oneOf } from './shared.js';

const Node = Type.String({ description: 'A node id.' });
const modes = ['read_write', 'provisional', 'read_only'] as const;

export const PartitionSplit = Type.Object(
  {
    node: Type.String({ description: 'The node that answers, and whose view this is.' }),
    partitioned: Type.Boolean({
      description:
        'Whether some nodes of its cluster are unreachable, apart from those that left gracefully. A crashed node looks the same.',
    }),
    is_majority: Type.Boolean({
      description: 'Whether a majority of the voters answers it, or the engine that keeps the map.',
    }),
    coordinator: Type.Optional(Coordinator),
    mode: oneOf(
      modes,
      'What happens to writes here. `provisional`: spaces with the policy `available` accept them, and they are replicated later. `read_only`: the node takes none.',
    ),
    writable_share: Type.Number({
      description:
        'The share of the partitions that take quorum writes through this node, from 0 to 1. A majority can lack the replicas of some.',
    }),
    minority_mode: Type.Boolean({
      description:
        'Whether an operator has turned minority mode on. The node then takes no writes itself, but forwards them.',
    }),
    members: Type.Array(Node, { description: 'The running nodes on this side, including the one that answers.' }),
    unheard_nodes: Type.Array(Node, { description: 'Unreachable nodes.' }),
    provisional_writes: Type.Integer({
      description: 'Writes that this node accepted without their primary, and has yet to hand over.',
    }),
    partitions: Type.Array(
      Type.Object({
        partition: Type.Integer(),
        spaces: Type.Array(Type.String(), {
          description: 'The first 10 of its spaces, as far as this node has replicas of them.',
        }),
        primary: Type.String({ description: 'The primary, as far as this node knows.' }),
        mode: oneOf(modes, 'What happens to writes to its spaces.'),
        reason: Type.Optional(
          oneOf(
            ['no_majority', 'not_leading', 'no_quorum', 'primary_unheard'],
            '`not_leading`: this node is its primary, but may not act as one now. `no_quorum`: it is the primary, and reaches too few replicas that can write.',
          ),
        ),
      }),
      { description: 'Partitions that differ from most others. The first 20.' },
    ),
    partitions_total: Type.Integer({ description: 'How many differ.' }),
  },
  { $id: 'PartitionSplit', description: 'Whether the network is split, as one node sees it.' },
);

export const MinorityMode = Type.Object(
  { enabled: Type.Optional(Type.Boolean({ description: 'Whether to enable the mode.', default: true })) },
  { $id: 'MinorityMode', additionalProperties: false, description: 'The minority mode to set on this node.' },
);

export const splitSchemas = [PartitionSplit, MinorityMode] as const;
