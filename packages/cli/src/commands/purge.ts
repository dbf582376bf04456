import { EngramError } from '@engram/kernel';
import type { Command } from 'commander';
import type { Wire } from '@engram/api/http/types';
import type { ApiClient } from './api-client.js';
import { exitCodes, harmless, jsonText, print, type Cli } from './cli.js';
import { readDuration, withClient, withDefault, withRemoteOptions, type RemoteOptions } from './remote.js';
import { renderTable } from './tables.js';

interface PurgeOptions extends RemoteOptions {
  readonly wait: number;
}

type Purge = Wire<'Purge'>;

/** How long one request waits for the end of the purge. */
const requestMs = 2_000;

export function purgeCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('purge'))
    .description('take the text of forgotten memories off the disks of all nodes; exits 3 if one is not done')
    .addOption(withDefault('--wait <duration>', 'how long to wait for the nodes', readDuration, '10m'))
    .action((options: PurgeOptions) =>
      withClient(cli, options, async (client) => {
        const purge = await follow(cli, client, options);
        print(cli.stdout, options.json === true ? jsonText(purge) : describe(purge));
        if (purge.state === 'done') return;
        const left = purge.nodes.filter(({ state }) => state !== 'purged').map(({ node }) => node);
        print(cli.stderr, harmless(`not done: forgotten text may still be on the disk of ${left.join(', ')}`));
        exit(exitCodes.degraded);
      }),
    );
}

async function follow(cli: Cli, client: ApiClient, { wait, timeout }: PurgeOptions): Promise<Purge> {
  const endsAtMs = cli.now() + wait;
  const told = new Set<string>();
  for (let id: string | undefined; ; ) {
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
  return client.postCluster<Purge>('purge', request).catch((error: unknown) => {
    if (!(error instanceof EngramError && error.code === 'route_not_found')) throw error;
    throw new EngramError('precondition_failed', `the node at ${client.url} runs a release that cannot purge`, {
      hint: 'Upgrade it first. `engram members` shows the version of each node.',
      cause: error,
    });
  });
}

function describe({ state, nodes }: Purge): string {
  if (state === 'done')
    return `purged: ${nodes.length === 1 ? 'the disk of the node has' : `the disks of all ${nodes.length} nodes have`} no forgotten text; backups keep theirs`;
  return renderTable(
    ['node', 'state', 'reason'],
    nodes.map((node) => [node.node, node.state, node.reason ?? '']),
  );
}
