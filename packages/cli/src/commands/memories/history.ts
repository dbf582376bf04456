import { metadataKeys } from '@engram/memory/internal/choices';
import type { Command } from 'commander';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient, Consistency } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { withMemories } from '../connection/choose-node.js';
import { consistencyOption, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { oneLine } from '@engram/terminal/tables';
import { localTime } from '../local-times.js';

interface HistoryOptions extends RemoteOptions {
  readonly space?: string;
  readonly consistency?: Consistency;
}

export function historyCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('history'))
    .description('show the versions of a memory, who wrote them and where they are from')
    .argument('<id>', 'any of its versions')
    .option('-s, --space <space>', 'where it is (default: default)')
    .addOption(consistencyOption())
    .action((id: string, options: HistoryOptions) =>
      withMemories(cli, options, async (client) => exit(await history(cli, client, id, options))),
    );
}

/** @returns the exit code */
async function history(cli: Cli, client: ApiClient, id: string, options: HistoryOptions): Promise<number> {
  const answer = await client.history(id, options.space, options.consistency);
  if (options.json === true) print(cli.stdout, jsonText(answer));
  else printHistory(cli, answer);
  return answer.partial === true ? exitCodes.partial : exitCodes.ok;
}

function printHistory(cli: Cli, answer: Wire<'History'>): void {
  print(cli.stdout, answer.memories.map(describeVersion).join('\n'));
  for (const reason of answer.missing) print(cli.stderr, `there may be more: ${reason}`);
  if (answer.partial === true)
    print(cli.stderr, 'partial: the latest versions may be missing, and forgotten ones shown');
}

function describeVersion({ id, stored_at, content, metadata = {} }: Wire<'Memory'>): string {
  const { writtenBy, source, supersedes } = metadataKeys;
  const facts = Object.entries({
    [metadataKeys.key]: 'key',
    [writtenBy]: 'by',
    [source]: 'from',
    [supersedes]: 'supersedes',
  }).flatMap(([key, label]) => (typeof metadata[key] === 'string' ? [`${label} ${oneLine(metadata[key], 80)}`] : []));
  return `${[id, localTime(stored_at), ...facts].join('  ')}\n  ${oneLine(content, 200)}`;
}
