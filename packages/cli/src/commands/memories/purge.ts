import type { Command } from 'commander';
import type { Wire } from '@engram/api/http/types';
import { isOfAgents } from '../../agents/own-certificate.js';
import type { ApiClient } from '@engram/api/client/api-client';
import { exitCodes, harmless, jsonText, print } from '@engram/common/terminal';
import type { Cli } from '../cli.js';
import { userDirectory } from '@engram/common/home-paths';
import { namesNode, readDuration, withClient, withDefault, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/common/remote-options';
import { renderTable } from '@engram/common/tables';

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
    .addHelpText('after', '\nIf no node is named, the node of your agents is purged as well.')
    .action(async (options: PurgeOptions) => {
      const purges = await purgeAll(cli, options);
      const nodes = purges.flatMap(({ purge }) => purge.nodes);
      const { purge: worst } = purges.find(({ purge }) => purge.state !== 'done') ?? purges[0]!;
      print(cli.stdout, options.json === true ? jsonText({ ...worst, nodes }) : purges.map(describe).join('\n'));
      if (worst.state === 'done') return;
      const left = nodes.filter(({ state }) => state !== 'purged').map(({ node }) => node);
      print(cli.stderr, harmless(`not done: forgotten text may still be on the disk of ${left.join(', ')}`));
      exit(exitCodes.degraded);
    });
}

interface Purged {
  /** Which node was asked, in the words of the user. */
  readonly asked: string;
  readonly purge: Purge;
}

/** Whoever names no node means all of theirs: a purge of only one would report success while the secret is on the other. */
async function purgeAll(cli: Cli, options: PurgeOptions): Promise<readonly Purged[]> {
  const run = (at: PurgeOptions, name?: string): Promise<Purged> =>
    withClient(cli, at, async (client) => ({
      asked: name ?? `the node at ${client.url}`,
      purge: await follow(cli, client, options),
    }));
  const dataDir = userDirectory(cli.env);
  if (namesNode(cli, options) || !(await isOfAgents(dataDir))) return [await run(options)];
  const ofAgents = await run({ ...options, dataDir }, 'the node of your agents');
  try {
    return [ofAgents, await run(options)];
  } catch (error) {
    if ((error as { readonly cause?: NodeJS.ErrnoException }).cause?.code === 'ECONNREFUSED') return [ofAgents];
    print(cli.stderr, describe(ofAgents));
    throw error;
  }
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

function describe({ asked, purge: { state, nodes } }: Purged): string {
  if (state === 'done')
    return `purged: ${nodes.length === 1 ? `the disk of ${asked} has` : `the disks of all ${nodes.length} nodes have`} no forgotten text; backups keep theirs`;
  return renderTable(
    ['node', 'state', 'reason'],
    nodes.map((node) => [node.node, node.state, node.reason ?? '']),
  );
}
