import { ackLevels, partitionPolicies } from '@engram/memory/internal/choices';
import { EngramError } from '@engram/kernel';
import { InvalidArgumentError, Option, type Command } from 'commander';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { defaultCommand } from '../default-command.js';
import type { EraseOptions } from './erase.js';
import { describeMissing } from '@engram/common/missing';
import { readCount } from '../connection/remote.js';
import { withMemories } from '../connection/choose-node.js';
import { withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { readableBytes, renderTable } from '@engram/terminal/tables';

interface ListOptions extends RemoteOptions {
  readonly limit?: number;
  readonly after?: string;
}

interface PolicyOptions extends RemoteOptions {
  readonly ack?: string;
  readonly partitionPolicy?: string;
  readonly ttl?: string;
}

export function spacesCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  const command = program
    .command('spaces')
    .description('list the spaces of the cluster, set the policy of one, or delete one');
  withRemoteOptions(defaultCommand(command, 'list'))
    .description('list the spaces of the cluster with what they hold')
    .option('-n, --limit <count>', 'at most this many (default: all)', readCount)
    .option('--after <space>', 'only names that sort after this one')
    .action((options: ListOptions) =>
      withMemories(cli, options, async (client) => exit(await spaces(cli, client, options))),
    );
  withRemoteOptions(command.command('set'))
    .description('set the policy of a space; omitted settings are kept, and `default` inherits from the cluster')
    .argument('<space>', 'which space; it is created if it is new')
    .addOption(
      new Option('--partition-policy <policy>', 'whether it takes writes while no primary can be reached').choices([
        ...partitionPolicies,
        'default',
      ]),
    )
    .addOption(
      new Option('--ack <level>', 'how many replicas must have a write before it is acknowledged').choices([
        ...ackLevels,
        'default',
      ]),
    )
    .option(
      '--ttl <duration>',
      'how long memories live after they were stored, such as 90d; those with the tag pinned stay',
    )
    .action((space: string, options: PolicyOptions) =>
      withMemories(cli, options, (client) => setPolicy(cli, client, space, options)),
    );
  withRemoteOptions(command.command('delete'))
    .description('delete a space with its memories and policy for good; its name and ids can be used again')
    .argument('<space>', 'which space; `default` is emptied')
    .option('--dry-run', 'only count its memories')
    .option('-y, --yes', 'do not ask')
    .action((space: string, options: EraseOptions) =>
      withMemories(cli, options, async (client) =>
        exit(await (await import('./erase.js')).deleteSpace(cli, client, space, options)),
      ),
    );
}

async function setPolicy(
  cli: Cli,
  client: ApiClient,
  space: string,
  { ack, partitionPolicy, ttl, json }: PolicyOptions,
): Promise<void> {
  const named = {
    ...(ack && { ack }),
    ...(partitionPolicy && { partition_policy: partitionPolicy }),
    ...(ttl && { ttl }),
  };
  if (Object.keys(named).length === 0)
    throw new InvalidArgumentError('Name what to set: --ttl, --partition-policy or --ack.');
  // The server replaces the whole policy.
  const present = await client.confirmedPolicy(space).catch((error: unknown) => {
    if (error instanceof EngramError && error.code === 'space_not_found') return {};
    throw error;
  });
  const settings = Object.entries({ ...present, ...named }).filter(([, value]) => value !== 'default');
  const summary = await client.setSpacePolicy(space, Object.fromEntries(settings));
  print(cli.stdout, json === true ? jsonText(summary) : `${space}: ${describePolicy(summary)}`);
}

function describePolicy({ policy }: Pick<Wire<'SpaceAnswer'>, 'policy'>): string {
  const named = Object.entries(policy).map(([name, value]) => `${name}=${value}`);
  return named.join(' ') || 'cluster default';
}

/** @returns the exit code */
export async function spaces(cli: Cli, client: ApiClient, options: ListOptions): Promise<number> {
  const list = await client.spaces(options);
  const code = list.partial ? exitCodes.partial : exitCodes.ok;
  if (options.json === true) {
    print(cli.stdout, jsonText(list));
    return code;
  }
  const rows = list.spaces.map(({ space, memories, forgotten, bytes, dimension, policy, primary }) => [
    space,
    String(memories),
    String(forgotten),
    readableBytes(bytes),
    dimension === undefined ? '-' : String(dimension),
    Object.keys(policy).length === 0 ? '-' : describePolicy({ policy }),
    primary,
  ]);
  print(cli.stdout, renderTable(['space', 'memories', 'forgotten', 'bytes', 'dimension', 'policy', 'primary'], rows));
  if (list.next !== undefined) print(cli.stderr, `there are more: add --after ${list.next}`);
  if (list.partial) print(cli.stderr, `partial: there may be more spaces; not asked: ${describeMissing(list.missing)}`);
  return code;
}
