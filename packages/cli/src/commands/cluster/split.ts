/** A split network: `engram cluster partition|minority-mode`. */
import { Argument, type Command } from 'commander';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { oneLine, renderTable } from '@engram/terminal/tables';

export function splitCommands(cluster: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(cluster.command('partition'))
    .description(
      'show network partitions and their effect on writes, as one node sees them; exits 0 if there is none, 3 if nodes are unreachable, minority mode is on or etcd refuses changes, 4 without a majority or etcd',
    )
    .action((options: RemoteOptions) =>
      withClient(cli, options, async (client) => exit(await showPartition(cli, client, options))),
    );
  withRemoteOptions(cluster.command('minority-mode'))
    .addArgument(new Argument('<on|off>', 'turn minority mode on or off').choices(['on', 'off']))
    .description('stop one node from leading partitions, even while it is cut off; it still serves reads')
    .action((word: 'on' | 'off', options: RemoteOptions) =>
      withClient(cli, options, (client) => setMinorityMode(cli, client, word === 'on', options)),
    );
}

export async function showPartition(cli: Cli, client: ApiClient, { json }: RemoteOptions): Promise<number> {
  const split = await client.getCluster<Wire<'PartitionSplit'>>('partition/status');
  print(cli.stdout, json === true ? jsonText(split) : describe(split));
  if (!split.is_majority) return exitCodes.noQuorum;
  if (split.coordinator?.problem !== undefined) return exitCodes.degraded;
  return split.partitioned || split.minority_mode || split.partitions_total > 0 ? exitCodes.degraded : exitCodes.ok;
}

export async function setMinorityMode(
  cli: Cli,
  client: ApiClient,
  enabled: boolean,
  { json }: RemoteOptions,
): Promise<void> {
  const split = await client.postCluster<Wire<'PartitionSplit'>>('force-minority-mode', { enabled });
  print(cli.stdout, json === true ? jsonText(split) : describe(split));
}

const modeWords = {
  read_write: 'it takes writes',
  provisional: 'it takes writes of spaces with the policy `available` provisionally, and no others',
  read_only: 'it takes no writes',
} as const;

const reasonWords = {
  no_majority: 'no majority of the voters responds',
  not_leading: 'this node is its primary and may not act as one',
  no_quorum: 'too few of its replicas are reachable and can write',
  primary_unheard: 'its primary is unreachable',
} as const;

function writesOf({ minority_mode, mode, writable_share }: Wire<'PartitionSplit'>): string {
  if (minority_mode) return 'it takes no writes itself';
  if (mode !== 'read_write' || writable_share === 1) return modeWords[mode];
  return `it takes writes to ${Math.floor(100 * writable_share)} % of the partitions`;
}

function describe(split: Wire<'PartitionSplit'>): string {
  const { node, is_majority, minority_mode, unheard_nodes, provisional_writes, partitions, partitions_total } = split;
  const { name = 'builtin', problem } = split.coordinator ?? {};
  const words = name === 'builtin' ? reasonWords : { ...reasonWords, no_majority: `${name} grants no lease` };
  const rows = partitions.map(({ partition, spaces, primary, mode, reason }) => [
    String(partition),
    oneLine(spaces.join(', ') || '-', 40),
    primary,
    mode,
    reason === undefined ? '-' : words[reason],
  ]);
  const reach =
    name === 'builtin'
      ? `${is_majority ? 'reaches' : 'does not reach'} a majority of the cluster`
      : `${is_majority ? 'reaches' : 'has no lease from'} ${name}, which coordinates the cluster`;
  return [
    `${node} ${reach}; ${writesOf(split)}`,
    ...(problem === undefined
      ? []
      : [`coordinator: ${problem}`, `repair ${name} or the connection to it; the nodes then resume automatically`]),
    ...(minority_mode ? ['minority mode is on; `engram cluster minority-mode off` ends it'] : []),
    ...(unheard_nodes.length > 0 ? [`unreachable: ${unheard_nodes.join(', ')}`] : []),
    ...(provisional_writes > 0 ? [`provisional writes to hand over: ${provisional_writes}`] : []),
    ...(partitions_total > 0
      ? [
          `partitions that differ: ${partitions_total}`,
          renderTable(['partition', 'spaces', 'primary', 'writes', 'because'], rows),
        ]
      : []),
    ...(partitions_total > rows.length ? [`and ${partitions_total - rows.length} more`] : []),
  ].join('\n');
}
