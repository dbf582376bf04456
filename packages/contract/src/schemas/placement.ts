/** The JSON schemas of placement and replication. */
import { Type } from 'typebox';
import { oneOf, ref } from './shared.js';
import { missingSpaces } from './spaces.js';

const Node = Type.String({ description: 'A node id.' });

export const PlacedSpace = Type.Object(
  {
    space_id: Type.String(),
    memories: Type.Integer(),
    partition: Type.Integer(),
    epoch: Type.Integer(),
    primary_node: Node,
    replica_nodes: Type.Array(Node),
  },
  { $id: 'PlacedSpace', description: 'A space and where it lives.' },
);

export const PlacedSpaces = Type.Object(
  { spaces: Type.Array(ref(PlacedSpace)), ...missingSpaces },
  { $id: 'PlacedSpaces', description: 'The spaces of the cluster, by id, and whether these are all.' },
);

export const Partition = Type.Object(
  {
    id: Type.Integer(),
    epoch: Type.Integer({ description: 'Increases with every change of primary or replicas.' }),
    primary: Node,
    replicas: Type.Array(Node),
    provisional: Type.Boolean({
      description: 'Promoted without a majority of replicas, under the policy `available`.',
    }),
    rebalancing: Type.Boolean(),
    source_node: Type.Optional(Type.String({ description: 'While rebalancing: the node that gives up its replica.' })),
    target_node: Type.Optional(Type.String({ description: 'While rebalancing: the node that receives the replica.' })),
  },
  { $id: 'Partition' },
);

export const Partitions = Type.Array(ref(Partition), {
  $id: 'Partitions',
  description: 'All partitions, in their order.',
});

export const Balance = Type.Object(
  {
    max_imbalance: Type.Number({
      description: 'How far the fullest node is above its fair share of replicas: 0.2 is 20 %.',
    }),
    imbalance: Type.Number({ description: 'The same.' }),
    primary_imbalance: Type.Number({ description: 'The same for primaries.' }),
    under_replicated: Type.Integer({ description: 'Under-replicated partitions.' }),
    nodes: Type.Array(Type.Object({ node: Node, copies: Type.Integer(), primaries: Type.Integer() })),
  },
  { $id: 'Balance', description: 'How evenly replicas and primaries are spread.' },
);

export const ReplicationPeer = Type.Object(
  {
    replica_node: Node,
    connected: Type.Boolean(),
    lag_entries: Type.Integer({
      description: 'Entries of partitions that the answering node leads, which that node has not acknowledged.',
    }),
    lag_seconds: Type.Number({ description: 'How long the oldest of them has been waiting.' }),
  },
  { $id: 'ReplicationPeer' },
);

export const ReplicationLag = Type.Array(ref(ReplicationPeer), {
  $id: 'ReplicationLag',
  description: 'How far other nodes are behind this one.',
});

export const ReplicationStatus = Type.Object(
  {
    state: oneOf(
      ['alone', 'waiting', 'replicating'],
      '`alone`: the node runs alone. `waiting`: it does not know the map yet.',
    ),
    epoch: Type.Integer({ description: 'Of the map.' }),
    voters: Type.Array(Node, { description: 'Nodes that vote on the map. None if an engine such as etcd keeps it.' }),
    steward: Type.Optional(Type.String({ description: 'The node that currently maintains the map.' })),
    factor: Type.Integer({ description: 'The target number of replicas besides the primary.' }),
    copies: Type.Integer({ description: 'The same with the primary.' }),
    partitions: Type.Integer(),
    leading: Type.Integer({ description: 'Partitions that this node leads.' }),
    following: Type.Integer({ description: 'Partitions of which it has a replica.' }),
    under_replicated: Type.Array(Type.Integer(), {
      description: 'Under-replicated partitions.',
    }),
    unshipped_entries: Type.Integer({
      description: 'Entries that this node has as a primary and a majority of replicas lacks.',
    }),
    entries_set_aside: Type.Integer({
      description: 'Entries of an earlier epoch that are being offered to the current primary.',
    }),
    replicas: Type.Array(ref(ReplicationPeer)),
  },
  { $id: 'ReplicationStatus', description: 'The replication status, as this node sees it.' },
);

export const placementSchemas = [
  PlacedSpace,
  PlacedSpaces,
  Partition,
  Partitions,
  Balance,
  ReplicationPeer,
  ReplicationLag,
  ReplicationStatus,
] as const;
