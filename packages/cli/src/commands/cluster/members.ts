import { EngramError } from '@engram/kernel';
import type { Command } from 'commander';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import { coloured, jsonText, print, styled } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { renderTable } from '@engram/terminal/tables';

interface MembersOptions extends RemoteOptions {
  readonly watch?: boolean;
}

/** How often `--watch` polls. */
const watchEveryMs = 1_000;

export function membersCommand(program: Command, cli: Cli): void {
  withRemoteOptions(program.command('members'))
    .description('list the nodes of the cluster as one of them sees it')
    .option('--watch', `ask again every ${watchEveryMs / 1_000} s until interrupted`)
    .action((options: MembersOptions) => withClient(cli, options, (client) => members(cli, client, options)));
}

export async function members(cli: Cli, client: ApiClient, options: MembersOptions): Promise<void> {
  let before: string | undefined;
  for (;;) {
    const shown = await answerOf(cli, client, options);
    // Without a terminal the screen cannot be cleared, so the table is printed only when it has changed.
    if (cli.stdout.isTTY === true && options.watch === true) print(cli.stdout, `\u001b[2J\u001b[H${shown}`);
    else if (shown !== before) print(cli.stdout, shown);
    before = shown;
    if (options.watch !== true) return;
    await cli.pause(watchEveryMs, cli.interrupted);
    if (cli.interrupted.aborted || cli.stdout.lost?.aborted) return;
  }
}

async function answerOf(cli: Cli, client: ApiClient, { json, watch }: MembersOptions): Promise<string> {
  try {
    const found = await client.members();
    return json === true ? jsonText(found) : renderMembers(cli, found);
  } catch (error) {
    // With `--watch`, an unreachable node is shown and polling continues.
    if (watch !== true || !(error instanceof EngramError)) throw error;
    return json === true
      ? jsonText({ error: { code: error.code, message: error.message } })
      : `unreachable: ${error.message}`;
  }
}

function renderMembers(cli: Cli, { mode, cluster, members: found }: Wire<'ClusterMembers'>): string {
  const rows = found.map((member) => [
    `${member.id}${member.self ? ' (this node)' : ''}`,
    stateWords(cli, member),
    member.address ?? '-',
    member.http ?? '-',
    member.version ?? '-',
    member.changed_at,
  ]);
  const title = mode === 'single' ? 'this node runs alone' : `cluster ${cluster ?? ''}`.trimEnd();
  return `${title}\n${renderTable(['node', 'state', 'swim', 'http', 'version', 'since'], rows)}`;
}

/** A node that takes no primaries or no replicas says so, because nothing ends a forgotten drain, or a forgotten minority mode. */
function stateWords(cli: Cli, { state, roster = 'active', minority_mode }: Wire<'ClusterNode'>): string {
  const colour = ({ alive: 'green', suspect: 'yellow', dead: 'red', left: 'gray' } as const)[state];
  const word = coloured(cli.stdout, cli.env) ? styled(colour, state) : state;
  return [word, ...(roster === 'active' ? [] : [roster]), ...(minority_mode === true ? ['minority mode'] : [])].join(
    ', ',
  );
}
