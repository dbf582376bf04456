import type { Command } from 'commander';
import { incompatibleReason } from '@engram/cluster/internal/incompatible-release';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient, ClusterHealth, SystemStatus } from '@engram/contract/client/api-client';
import { clusterOperations, until } from './cluster-operations.js';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { recoverCommand } from '../repair/recover.js';
import { withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { splitCommands } from './split.js';
import { healthWord, oneLine, renderTable } from '@engram/terminal/tables';
import { serviceLines } from './service-lines.js';

/** How long `init` waits until the new cluster accepts writes. Usually that takes a few round trips and syncs. */
const formingMs = 30_000;

export function clusterCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  const cluster = program.command('cluster').description('form, inspect and change a cluster');
  withRemoteOptions(cluster.command('init'))
    .description('form a cluster; run it once, on one node; exits 4 if the cluster takes no writes within 30 s')
    .action((options: RemoteOptions) =>
      withClient(cli, options, async (client) => exit(await initialize(cli, client, options))),
    );
  withRemoteOptions(cluster.command('health'))
    .description(
      'show cluster health and discovery, as one node sees them; exits 0 healthy, 1 unreachable, 3 degraded or critical, 4 no quorum',
    )
    .action((options: RemoteOptions) =>
      withClient(cli, options, async (client) => exit(await health(cli, client, options))),
    );
  splitCommands(cluster, cli, exit);
  clusterOperations(cluster, cli, exit);
  recoverCommand(cluster, cli, exit);
}

export async function initialize(cli: Cli, client: ApiClient, options: RemoteOptions): Promise<number> {
  const answer = await client.initializeCluster();
  const takesWrites = async (): Promise<boolean> => (await client.clusterHealth()).quorum;
  const inTime = await until(
    cli,
    { ...options, wait: formingMs },
    takesWrites,
    () => 'waiting until the cluster takes writes',
  );
  print(cli.stdout, options.json === true ? jsonText(answer) : describeFormed(answer, await client.status(), inTime));
  return inTime ? exitCodes.ok : exitCodes.noQuorum;
}

function describeFormed(
  { cluster, cluster_id, created }: Wire<'ClusterInitialized'>,
  { durability }: SystemStatus,
  takesWrites: boolean,
): string {
  const { copies, copies_wanted: wanted } = durability;
  return [
    created
      ? `formed cluster ${cluster} (${cluster_id}); other nodes that are pointed at this one join it automatically`
      : `this node belongs to cluster ${cluster} (${cluster_id}) already; nothing was changed`,
    ...(takesWrites ? [] : ['it takes no writes yet; `engram cluster health` shows its state']),
    // The number of replicas is unknown until the node has received the cluster map.
    ...(copies === 0
      ? []
      : copies < wanted
        ? [`it keeps ${copies} of ${wanted} replicas; the others are created once there are ${wanted} nodes`]
        : [`it keeps ${copies === 1 ? '1 replica' : `${copies} replicas`} of every partition`]),
  ].join('\n');
}

export async function health(cli: Cli, client: ApiClient, { json }: RemoteOptions): Promise<number> {
  const [found, discovery] = await Promise.all([client.clusterHealth(), client.discoveryHealth()]);
  if (json === true) print(cli.stdout, jsonText({ ...found, discovery }));
  else print(cli.stdout, renderHealth(cli, found, discovery));
  if (found.state === 'joined' && !found.quorum) return exitCodes.noQuorum;
  return found.status === 'healthy' ? exitCodes.ok : exitCodes.degraded;
}

function renderHealth(
  cli: Cli,
  {
    mode,
    cluster,
    cluster_id,
    state,
    waiting_for,
    status,
    quorum,
    coordinator,
    service,
    under_replicated,
    without_room = [],
    problems = [],
    warnings = [],
    format,
    total_nodes,
    alive_nodes,
    suspect_nodes,
    dead_nodes,
    nodes,
  }: ClusterHealth,
  { sources }: Wire<'DiscoveryHealth'>,
): string {
  const counts = renderTable(
    ['cluster', 'id', 'health', 'nodes', 'alive', 'suspect', 'dead'],
    [
      [
        mode === 'single' ? 'none, this node runs alone' : (cluster ?? ''),
        cluster_id ?? '-',
        healthWord(cli, status),
        ...[total_nodes, alive_nodes, suspect_nodes, dead_nodes].map(String),
      ],
    ],
  );
  const rows = sources.map(({ source, state: sourceState, total, reachable, last_refresh, last_error }) => [
    source,
    sourceState,
    String(total),
    String(reachable),
    last_refresh ?? '-',
    oneLine(last_error ?? '-', 60),
  ]);
  const incompatible = nodes
    .filter((node) => node.incompatible === true)
    .map(({ id, version }) => ({ id, release: version ?? 'an unknown version' }));
  return [
    counts,
    ...(incompatible.length > 0 ? [incompatibleReason(incompatible)] : []),
    ...(state === 'forming' ? [`this node belongs to no cluster yet: ${waiting_for ?? ''}`] : []),
    ...(state === 'joined' && !quorum && coordinator?.problem === undefined
      ? ['this node does not reach a majority of the cluster, so it takes no writes']
      : []),
    ...(coordinator === undefined
      ? []
      : coordinator.name === 'builtin'
        ? ['coordinator: builtin, nodes of the cluster vote']
        : coordinator.problem === undefined
          ? [`coordinator: ${coordinator.name}, which answers`]
          : [`coordinator: ${coordinator.problem}`, 'without it this node takes no writes']),
    ...serviceLines(service),
    ...problems,
    ...without_room.map(({ node, reason }) => `${node} has no room: ${reason}`),
    ...(under_replicated > 0
      ? [`${under_replicated} partitions are under-replicated; \`engram status\` shows what to do`]
      : []),
    ...warnings.map((warning) => `warning: ${warning}`),
    ...(format && format.possible > format.finalized
      ? [
          `the nodes could write format ${format.possible}, and write ${format.finalized} until \`engram upgrade finalize\` ends the upgrade`,
        ]
      : []),
    ...nodes
      .filter(({ minority_mode }) => minority_mode === true)
      .map(
        ({ id }) =>
          `${id} is in minority mode, so it takes no writes itself; \`engram cluster minority-mode off\` on it ends that`,
      ),
    ...(rows.length === 0
      ? []
      : [renderTable(['discovery', 'state', 'named', 'alive', 'last answer', 'last error'], rows)]),
  ].join('\n');
}
