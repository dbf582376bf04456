import type { Command } from 'commander';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import { exitCodes, harmless, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { withMemories } from '../connection/choose-node.js';
import { readDuration, withDefault, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { renderTable } from '@engram/terminal/tables';

interface PurgeOptions extends RemoteOptions {
  readonly wait: number;
}

type Purge = Wire<'Purge'>;

/** How long one request waits for the end of the purge. */
const requestMs = 2_000;

export function purgeCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('purge'))
    .description('erase the text of forgotten memories from the disks of all nodes; exits 3 if one is not done')
    .addOption(withDefault('--wait <duration>', 'how long to wait for the nodes', readDuration, '10m'))
    .action((options: PurgeOptions) =>
      withMemories(cli, options, async (client) => exit(await runPurge(cli, client, options))),
    );
}

async function runPurge(cli: Cli, client: ApiClient, options: PurgeOptions): Promise<number> {
  const result = await follow(cli, client, options);
  print(cli.stdout, options.json === true ? jsonText(result) : describe(client.url, result));
  if (result.state === 'done') return exitCodes.ok;
  const left = result.nodes.filter(({ state }) => state !== 'purged').map(({ node }) => node);
  print(cli.stderr, harmless(`not done: forgotten text may still be on the disk of ${left.join(', ')}`));
  return exitCodes.degraded;
}

async function follow(cli: Cli, client: ApiClient, { wait, timeout }: PurgeOptions): Promise<Purge> {
  const endsAtMs = cli.now() + wait;
  const told = new Set<string>();
  for (let id: string | undefined; ;) {
    const waitMs = Math.floor(Math.max(0, Math.min(requestMs, timeout / 2, endsAtMs - cli.now())));
    const purge = await ask(client, { wait_ms: waitMs, ...(id !== undefined && { id }) });
    if (purge.state !== 'running' || waitMs === 0) return purge;
    id = purge.id;
    for (const { node, state, reason = 'it rewrites its files' } of purge.nodes) {
      const line = `waiting for ${node}: ${reason}`;
      // A reason is told once, even if its figures change.
      const kind = `${node} ${reason.replace(/\d+/g, '')}`;
      if (state === 'purged' || told.has(kind)) continue;
      told.add(kind);
      print(cli.stderr, harmless(line));
    }
  }
}

function ask(client: ApiClient, request: Wire<'PurgeRequest'>): Promise<Purge> {
  return client.postCluster<Purge>('purge', request);
}

function describe(url: string, { state, nodes }: Purge): string {
  if (state === 'done')
    return `purged: ${nodes.length === 1 ? `the disk of the node at ${url} has` : `the disks of all ${nodes.length} nodes have`} no forgotten text; backups keep theirs`;
  return renderTable(
    ['node', 'state', 'reason'],
    nodes.map((node) => [node.node, node.state, node.reason ?? '']),
  );
}
