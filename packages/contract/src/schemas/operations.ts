/** The JSON schemas of the admin commands. */
import { followersMax } from '@engram/placement/internal/core';
import { defaultReplicationOptions } from '@engram/replication/internal/core';
import { Type } from 'typebox';
import { oneOf } from './shared.js';

const strategies = ['random', 'rack_aware', 'zone_aware'] as const;
const Node = Type.String({ description: 'A node id.' });
const BlockedBy = Type.Array(Type.String(), { description: 'What blocks it.' });
const Seconds = (description: string) => Type.Optional(Type.Number({ minimum: 0, description }));

export const NodeDuties = Type.Object(
  {
    node: Node,
    status: oneOf(
      ['active', 'draining', 'drained', 'done'],
      '`draining`: it still leads partitions, may have provisional writes, or, during a decommission, has replicas. `drained`: it leads none. `done`: it was decommissioned and has left the roster.',
    ),
    state: oneOf(['active', 'draining', 'decommissioning', 'removed'], 'What the map says of it.'),
    primaries: Type.Integer({ description: 'Partitions that it leads.' }),
    copies: Type.Integer({ description: 'Partitions of which it has a replica, including those that it leads.' }),
    votes: Type.Boolean({ description: 'Whether it is a voter.' }),
    in_flight_operations: Type.Optional(
      Type.Integer({ description: 'Writes in flight. Only in a response of the node itself.' }),
    ),
    entries_set_aside: Type.Optional(
      Type.Integer({
        description:
          'Entries that only it has and offers to the current primaries; it stays in the roster until there are none. Only in a response of the node itself.',
      }),
    ),
    provisional_writes: Type.Optional(
      Type.Integer({
        description: 'Acknowledged writes that only it has. It is asked once nothing else is left to do.',
      }),
    ),
    moved: Type.Integer({
      description:
        'Replicas and primaries moved in the whole cluster since this rebalance began, as seen by the responding node.',
    }),
    eta_seconds: Seconds('At the present rate; absent when nothing moves.'),
    blocked_by: BlockedBy,
  },
  { $id: 'NodeDuties', description: 'The progress of draining or decommissioning a node.' },
);

const Move = Type.Object({ partition: Type.Integer(), from: Type.Optional(Node), to: Node });

export const RebalanceStatus = Type.Object(
  {
    state: oneOf(
      ['complete', 'in_progress', 'paused', 'stuck'],
      '`stuck`: something blocks it, the node has no majority, or no replica move has finished for a minute.',
    ),
    partitions_moved: Type.Integer({
      description: 'Replicas and primaries moved since this rebalance began, as seen by the responding node.',
    }),
    partitions_remaining: Type.Integer({ description: 'Replicas and primaries that have yet to move.' }),
    under_way: Type.Integer({ description: 'Replica moves in progress.' }),
    recent_failures: Type.Integer({
      description: 'Replica moves that were abandoned since this rebalance began; they are planned again.',
    }),
    moves_per_second: Type.Optional(Type.Number()),
    eta_seconds: Seconds('At the present rate; absent when nothing moves.'),
    imbalance: Type.Number({ description: 'How far the fullest node is above its fair share of replicas.' }),
    imbalance_planned: Type.Number({ description: 'The same once everything has moved.' }),
    imbalance_floor: Type.Number({ description: 'The lowest possible imbalance, since partitions cannot be split.' }),
    blocked_by: BlockedBy,
  },
  { $id: 'RebalanceStatus', description: 'The progress of rebalancing.' },
);

export const RebalanceStarted = Type.Object(
  {
    status: oneOf(['rebalancing', 'complete'], '`complete`: everything is where it belongs.'),
    already_running: Type.Boolean({ description: 'Whether replica moves were already in progress.' }),
    moves: Type.Integer({ description: 'Replicas and primaries to move.' }),
    estimated_duration_seconds: Type.Number({
      description: 'As many moves at once as are allowed, one second each; large partitions take longer.',
    }),
  },
  { $id: 'RebalanceStarted', description: 'The planned rebalance.' },
);

export const RebalancePlan = Type.Object(
  {
    status: Type.Literal('dry_run'),
    copies: Type.Array(Move, {
      description: 'Replicas that would move; without `from`, one would be added. The first 1000.',
    }),
    primaries: Type.Array(Move, {
      description: 'Primaries that would change without moving data. The first 1000.',
    }),
    copies_total: Type.Integer(),
    primaries_total: Type.Integer(),
    imbalance: Type.Number(),
    imbalance_planned: Type.Number(),
    imbalance_floor: Type.Number(),
    under_replicated: Type.Integer({
      description: 'Partitions that would stay under-replicated, because there are too few nodes.',
    }),
  },
  { $id: 'RebalancePlan', description: 'What would be moved. Nothing was changed.' },
);

export const MovesPaused = Type.Object(
  {
    status: oneOf(['paused', 'resumed'], 'Whether new moves are started.'),
    changed: Type.Boolean({ description: 'False if nothing changed.' }),
  },
  { $id: 'MovesPaused', description: 'Whether rebalancing is paused in the whole cluster.' },
);

export const UpgradeFinalized = Type.Object(
  {
    status: oneOf(
      ['finalized', 'nothing_to_finalize'],
      '`nothing_to_finalize`: the cluster writes the newest format of its nodes already.',
    ),
    format: Type.Integer({ description: 'The format that the cluster writes now.' }),
  },
  { $id: 'UpgradeFinalized', description: 'The format that the nodes may write from now on.' },
);

export const RepairStarted = Type.Object(
  {
    status: oneOf(['repairing', 'nothing_to_repair'], 'Missing replicas are copied from the primaries.'),
    partitions_affected: Type.Integer({ description: 'Under-replicated partitions.' }),
    spaces_affected: Type.Integer({ description: 'Spaces in those partitions, as far as they can be seen.' }),
    blocked_by: BlockedBy,
  },
  { $id: 'RepairStarted', description: 'The missing replicas, and what blocks their repair.' },
);

export const ReplicationConfig = Type.Object(
  {
    factor: Type.Integer({ description: 'Replicas besides the primary, in the whole cluster.' }),
    copies: Type.Integer({ description: 'The same with the primary.' }),
    ack: oneOf(
      ['local', 'replica', 'quorum', 'all'],
      "The cluster's default ack level, for writes whose request and space name none.",
    ),
    partition_policy: oneOf(
      ['majority', 'available'],
      "The cluster's policy when a majority of the replicas is unreachable. `available`: a replica takes over, or accepts writes provisionally.",
    ),
    strategy: oneOf(strategies, 'The failure domain that separates replicas, in the whole cluster.'),
    batch_size: Type.Integer({
      description: 'Entries in one message to a replica: of this node, until it is started again.',
    }),
  },
  { $id: 'ReplicationConfig', description: 'How this cluster replicates.' },
);

export const ReplicationConfigPatch = Type.Object(
  {
    factor: Type.Optional(Type.Integer({ minimum: 0, maximum: followersMax })),
    ack: Type.Optional(oneOf(['local', 'replica', 'quorum', 'all'], 'For the whole cluster.')),
    partition_policy: Type.Optional(oneOf(['majority', 'available'], 'For the whole cluster.')),
    strategy: Type.Optional(oneOf(strategies, 'For the whole cluster. Replicas move until they comply.')),
    batch_size: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: defaultReplicationOptions.windowEntries,
        description: 'Of this node only, until it is started again.',
      }),
    ),
  },
  {
    $id: 'ReplicationConfigPatch',
    additionalProperties: false,
    minProperties: 1,
    description: 'The settings to change. Omitted ones keep their values.',
  },
);

export const PromoteReplica = Type.Object(
  {
    node: Type.Optional(Type.String({ description: 'The replica to promote; by default the most up-to-date one.' })),
    new_replica_node: Type.Optional(Type.String({ description: 'An alias of the same field.' })),
  },
  { $id: 'PromoteReplica', additionalProperties: false, description: 'The replica to promote.' },
);

export const PromotionStarted = Type.Object(
  {
    status: oneOf(['promoting', 'unchanged'], '`unchanged`: it leads already.'),
    space_id: Type.String(),
    partition: Type.Integer({ description: 'All spaces of this partition change their primary together.' }),
    primary_node: Type.String({ description: 'At the time of asking.' }),
  },
  { $id: 'PromotionStarted', description: 'The handover that was requested from the current primary.' },
);

export const operationSchemas = [
  NodeDuties,
  RebalanceStatus,
  RebalanceStarted,
  RebalancePlan,
  MovesPaused,
  UpgradeFinalized,
  RepairStarted,
  ReplicationConfig,
  ReplicationConfigPatch,
  PromoteReplica,
  PromotionStarted,
] as const;
