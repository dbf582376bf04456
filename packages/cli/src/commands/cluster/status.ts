import { EngramError } from '@engram/kernel';
import type { Command } from 'commander';
import { isOlder, version as ownVersion } from '@engram/common/version';
import type { ApiClient, SystemStatus } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { forPeople } from '../output/hints.js';
import { serviceLines } from './service-lines.js';
import { withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { healthWord, readableBytes, readableDuration, renderTable } from '@engram/terminal/tables';

interface StatusOptions extends RemoteOptions {
  readonly watch?: boolean;
}

/** How often `--watch` polls. */
const watchEveryMs = 2_000;

export function statusCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('status'))
    .description('show node health and peer counts; exits 0 healthy, 1 failed or unreachable, 3 degraded, 4 no quorum')
    .option('--watch', `ask again every ${watchEveryMs / 1_000} s until interrupted`)
    .action((options: StatusOptions) =>
      withClient(cli, options, async (client) => exit(await status(cli, client, options))),
    );
}

/** Returns the exit code that corresponds to the last answer. */
export async function status(cli: Cli, client: ApiClient, options: StatusOptions): Promise<number> {
  for (;;) {
    const code = await showOnce(cli, client, options);
    if (options.watch !== true) return code;
    await cli.pause(watchEveryMs, cli.interrupted);
    if (cli.interrupted.aborted || cli.stdout.lost?.aborted) return code;
  }
}

async function showOnce(cli: Cli, client: ApiClient, { json, watch, dataDir }: StatusOptions): Promise<number> {
  let shown: SystemStatus;
  try {
    shown = await client.status();
  } catch (error) {
    // With `--watch`, an unreachable node is shown and polling continues.
    if (json === true && error instanceof EngramError) {
      print(
        cli.stdout,
        jsonText({
          status: 'unreachable',
          url: client.url,
          error: { code: error.code, message: error.message, hint: error.hint },
        }),
      );
      return exitCodes.failed;
    }
    if (watch !== true || !(error instanceof EngramError)) throw error;
    print(cli.stdout, `unreachable: ${error.message}`);
    return exitCodes.failed;
  }
  if (json === true) print(cli.stdout, jsonText(shown));
  else
    print(
      cli.stdout,
      `${watch === true && cli.stdout.isTTY === true ? '\u001b[2J\u001b[H' : ''}${renderStatus(cli, shown)}`,
    );
  if (dataDir !== undefined && json !== true && isOlder(shown.version, ownVersion))
    print(
      cli.stderr,
      `note: this command is Engram ${ownVersion}; the node runs the older version until it is restarted`,
    );
  return exitCodeOf(shown);
}

function renderStatus(cli: Cli, shown: SystemStatus): string {
  const { node, version, uptime_ms, status, memories, spaces, log, data_bytes, peers, reasons, warnings } = shown;
  return [
    renderTable(
      ['node', 'version', 'uptime', 'health', 'memories', 'spaces', 'log', 'durability', 'bytes'],
      [
        [
          node,
          version,
          readableDuration(uptime_ms),
          healthWord(cli, status),
          String(memories),
          String(spaces),
          log.state,
          durabilityWords(shown),
          readableBytes(data_bytes),
        ],
      ],
    ),
    ...shown.models.map(
      ({ role, name, state, memories_without_vector: without = 0 }) =>
        `${role}: ${name}, ${state}${without > 0 ? `; memories without a vector: ${without}` : ''}`,
    ),
    ...reasons.map((reason) => `because: ${forPeople(reason)}`),
    ...serviceLines(shown.service),
    ...warnings.map((warning) => `warning: ${warning}`),
    'other nodes',
    `alive: ${peers.alive}`,
    `suspect: ${peers.suspect}`,
    // Nodes that left count as dead here. `engram members` tells the two apart.
    `dead: ${peers.dead + peers.left}`,
  ].join('\n');
}

function durabilityWords({ status, log, durability, service }: SystemStatus): string {
  const takesNone = log.state !== 'accepting' || status === 'no_quorum' || durability.copies === 0;
  // Other nodes may take the writes that this one forwards. A node of 0.9.0 does not say so.
  if (takesNone && service?.writes !== 'served') return 'no new writes';
  const { ack, copies, copies_wanted: wanted } = durability;
  const count = copies === wanted ? String(copies) : `${copies} of ${wanted}`;
  return `${ack}, ${count} ${wanted === 1 ? 'copy' : 'copies'}`;
}

/**
 * A failed node makes the others `degraded`, because replicas are missing. Restart decisions must therefore use
 * `/livez`.
 */
function exitCodeOf({ status }: SystemStatus): number {
  switch (status) {
    case 'healthy':
      return exitCodes.ok;
    case 'degraded':
      return exitCodes.degraded;
    case 'no_quorum':
      return exitCodes.noQuorum;
    default:
      return exitCodes.failed;
  }
}
