/** The JSON schemas of the cluster routes. */
import { clusterEventTypes } from '@engram/cluster/internal/membership';
import { Type } from 'typebox';
import { oneOf, ref, Time } from './shared.js';
import { Service } from './service.js';

export const Coordinator = Type.Object(
  {
    name: Type.String({
      description: '`builtin`: nodes of the cluster vote. Otherwise the engine that keeps the map.',
    }),
    problem: Type.Optional(Type.String({ description: 'Why the node cannot rely on it now. Absent if it can.' })),
  },
  { description: 'What stores the cluster map. Absent on a single node.' },
);

export const clusterHealthFields = {
  cluster: Type.Optional(Type.String({ description: 'Name of the cluster; a node that runs alone has none.' })),
  cluster_id: Type.Optional(
    Type.String({ description: 'Identity of the cluster that this node belongs to; absent while it belongs to none.' }),
  ),
  state: Type.Optional(
    oneOf(
      ['forming', 'joined'],
      '`forming`: the node belongs to no cluster yet and takes no writes. A node that runs alone has no state.',
    ),
  ),
  waiting_for: Type.Optional(Type.String({ description: 'While forming: what it waits for.' })),
  status: oneOf(
    ['healthy', 'degraded', 'critical'],
    '`critical` without a majority, or if calls are refused to spaces that have no policy of their own. `degraded` while any other call is not served, a replica or voter does not count, a node has a fault, or the cluster is forming.',
  ),
  quorum: Type.Boolean({
    description: 'Whether the responding node reaches a majority of the cluster. Writes need one.',
  }),
  coordinator: Type.Optional(Coordinator),
  under_replicated: Type.Integer({ description: 'Under-replicated partitions.' }),
  without_room: Type.Optional(
    Type.Array(Type.Object({ node: Type.String(), reason: Type.String() }), {
      description: 'Nodes that get no new replicas because their disk or RAM is full. Absent while all have room.',
    }),
  ),
  total_nodes: Type.Integer({
    description:
      'Nodes of the roster and members, the node that answers included. One that was decommissioned counts nowhere.',
  }),
  alive_nodes: Type.Integer(),
  suspect_nodes: Type.Integer(),
  dead_nodes: Type.Integer({
    description: 'Dead and left, and nodes of the roster that were not seen since the node that answers started.',
  }),
};

export const ClusterSummary = Type.Object(clusterHealthFields, {
  $id: 'ClusterSummary',
  description: 'The number of nodes, and how many are available.',
});

const State = oneOf(
  ['alive', 'suspect', 'dead', 'left'],
  '`suspect` has missed a probe; `dead` did not refute the suspicion in time; `left` stopped gracefully.',
);

const reported = 'Only in `GET /api/v1/cluster/nodes`, and absent if the node does not respond.';

export const NodeReport = Type.Object({
  health: Type.Optional(Type.String({ description: `The \`status\` of its \`/health\`. ${reported}` })),
  partitioned: Type.Optional(Type.Boolean({ description: `Whether it misses other nodes. ${reported}` })),
  disk_used_pct: Type.Optional(
    Type.Number({ description: `The percentage of its data disk that is used, as df counts it. ${reported}` }),
  ),
  memory_used_pct: Type.Optional(
    Type.Number({ description: `The percentage of its tightest RAM limit that is used. ${reported}` }),
  ),
});

export const ClusterNode = Type.Object(
  {
    id: Type.String(),
    state: State,
    roster: Type.Optional(
      oneOf(
        ['active', 'draining', 'decommissioning', 'removed'],
        'What the map says of it; absent when the map has never had it, or is not known, and in events.',
      ),
    ),
    self: Type.Boolean({ description: 'Whether it is the responding node.' }),
    minority_mode: Type.Optional(
      Type.Boolean({ description: 'True if an operator lets it take no writes itself; otherwise absent.' }),
    ),
    incompatible: Type.Optional(
      Type.Boolean({
        description: 'True if it runs a release that is too old for a cluster with this one; otherwise absent.',
      }),
    ),
    keys: Type.Optional(
      Type.Array(Type.String(), {
        description: 'Ids of the keys of the cluster that it accepts. It encrypts with the first one.',
      }),
    ),
    address: Type.Optional(Type.String({ description: 'Where SWIM reaches it. A node that runs alone has none.' })),
    http: Type.Optional(
      Type.String({ description: 'Where it serves HTTP. Absent if that is on the loopback of another machine.' }),
    ),
    grpc: Type.Optional(Type.String({ description: 'Where other nodes call its gRPC port, as it says.' })),
    version: Type.Optional(Type.String()),
    epoch: Type.Integer({
      description:
        'Grows with every start of its process; 0 for one of the roster that was not seen since the node that answers started.',
    }),
    incarnation: Type.Integer({
      description: 'Increases whenever it refutes a suspicion or changes its metadata.',
    }),
    changed_at: Time('When the responding node last received an update about it.'),
    addr: Type.Optional(Type.String({ description: 'The same as `address`. Only in the health of the cluster.' })),
    last_seen: Type.Optional(
      Type.Integer({
        description:
          '0 while it is alive, and otherwise the seconds since `changed_at`. Only in the health of the cluster.',
      }),
    ),
    ...NodeReport.properties,
  },
  { $id: 'ClusterNode', description: 'A node as another one sees it.' },
);

export const ClusterNodeDetail = Type.Object(
  {
    ...ClusterNode.properties,
    primaries: Type.Optional(Type.Integer({ description: 'Partitions that it leads.' })),
    copies: Type.Optional(
      Type.Integer({ description: 'Partitions of which it has a replica, including those that it leads.' }),
    ),
    primary_spaces: Type.Array(Type.String(), { description: 'Spaces that it leads; the first 1000.' }),
    partial: Type.Boolean({
      description: 'Whether the list may be incomplete: there are more than 1000, or no replica could be reached.',
    }),
  },
  { $id: 'ClusterNodeDetail', description: 'A node as another one sees it, and what it holds.' },
);

const mode = oneOf(['single', 'distributed'], '`single`: the node runs alone, and answers as a cluster of itself.');

export const ClusterMembers = Type.Object(
  {
    mode,
    cluster: Type.Optional(Type.String()),
    members: Type.Array(ref(ClusterNode), { description: 'The node that answers first, then by id.' }),
  },
  { $id: 'ClusterMembers', description: 'All members that the node knows of, itself included.' },
);

export const ClusterNodes = Type.Array(ref(ClusterNode), {
  $id: 'ClusterNodes',
  description: 'All nodes that the node knows of, itself included: itself first, then by id.',
});

export const ClusterHealth = Type.Object(
  {
    mode,
    ...clusterHealthFields,
    service: ref(Service),
    problems: Type.Optional(
      Type.Array(Type.String(), {
        description:
          'Faults that nodes report and that make the cluster degraded: a slow or stalled disk, or a broken link. Absent without any.',
      }),
    ),
    warnings: Type.Optional(
      Type.Array(Type.String(), {
        description:
          'What does not affect the status: blocked UDP, a refused cluster key, or a zone whose loss would stop writes. Absent without any.',
      }),
    ),
    format: Type.Optional(
      Type.Object(
        {
          finalized: Type.Integer({ description: 'What the nodes may write.' }),
          possible: Type.Integer({
            description: 'The newest that all nodes read. Finalizing the upgrade turns it on.',
          }),
          held_back_by: Type.Array(Type.String(), {
            description:
              'Nodes that keep a newer one from being finalized, because they do not read it as far as is known.',
          }),
        },
        { description: 'The format of the cluster. Absent until the node knows its map.' },
      ),
    ),
    nodes: Type.Array(ref(ClusterNode)),
  },
  { $id: 'ClusterHealth', description: 'The health of the cluster, as the node sees it.' },
);

export const ClusterEvent = Type.Object(
  {
    type: oneOf(clusterEventTypes, 'What happened.'),
    at: Time('By the clock of the node that answers.'),
    node: ref(ClusterNode),
    detail: Type.Optional(Type.String({ description: 'A human-readable description.' })),
  },
  {
    $id: 'ClusterEvent',
    description:
      'The data of an event: what happened to which node. `isolated`, `rejoined`, `formed` and `foreign-cluster` are about the node that answers.',
  },
);

export const ClusterInitialized = Type.Object(
  {
    cluster: Type.String(),
    cluster_id: Type.String(),
    created: Type.Boolean({
      description: 'False when the node belonged to this cluster already; nothing was changed then.',
    }),
  },
  { $id: 'ClusterInitialized', description: 'The cluster that the node belongs to now.' },
);

export const DiscoverySource = Type.Object(
  {
    source: Type.String(),
    state: oneOf(
      ['waiting', 'ok', 'failing'],
      '`failing`: the last look-up failed; what the source said before still counts.',
    ),
    total: Type.Integer({ description: 'Endpoints in its last result, including this node.' }),
    reachable: Type.Integer({ description: 'How many of them are members that are alive.' }),
    watching: Type.Boolean({ description: 'Whether changes are pushed to this node as they happen.' }),
    registered: Type.Boolean({ description: 'Whether this node can be found through it.' }),
    last_refresh: Type.Optional(Time('Of the last answer.')),
    next_refresh: Type.Optional(Time('When it is asked next.')),
    last_error: Type.Optional(Type.String()),
    consecutive_failures: Type.Integer(),
    notes: Type.Array(Type.String(), { description: 'Warnings about the last result.' }),
  },
  { $id: 'DiscoverySource', description: 'A source of discovery, as this node sees it.' },
);

export const DiscoveryHealth = Type.Object(
  {
    status: oneOf(
      ['healthy', 'degraded', 'failing'],
      'No source fails, some do, all do. A formed cluster needs none of them.',
    ),
    endpoints: Type.Integer({ description: 'Endpoints that all sources together name, this node left out.' }),
    complete: Type.Boolean({ description: 'Whether every source has answered at least once.' }),
    sources: Type.Array(ref(DiscoverySource)),
  },
  { $id: 'DiscoveryHealth', description: 'The discovery sources and their health.' },
);

export const ConfigValue = Type.Object(
  {
    key: Type.String(),
    value: Type.Optional(Type.Any({ description: 'Absent if it is not set; `(secret)` for a secret.' })),
    written: Type.String({ description: 'As one would write it in the file.' }),
    source: Type.String({ description: 'Where it was set.' }),
  },
  { $id: 'ConfigValue' },
);

export const EffectiveConfig = Type.Object(
  {
    node_id: Type.String({ description: 'The id of this node, also if it was generated.' }),
    seed_nodes: Type.Array(Type.String(), { description: 'The value of `cluster.discovery.static.seeds`.' }),
    values: Type.Array(ref(ConfigValue)),
  },
  {
    $id: 'EffectiveConfig',
    description: 'Every value in force on this node and where it comes from. Secrets are left out.',
  },
);

export const clusterSchemas = [
  ClusterNode,
  ClusterNodeDetail,
  ClusterMembers,
  ClusterNodes,
  ClusterHealth,
  ClusterEvent,
  ClusterInitialized,
] as const;

export const discoveryAndConfigSchemas = [DiscoverySource, DiscoveryHealth, ConfigValue, EffectiveConfig] as const;
