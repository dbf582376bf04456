import { InvalidArgumentError, Option, type Command } from 'commander';
import type { ApiClient, Consistency, ListPage } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { metadataFields, withFilterOptions, type FilterOptions } from './filters.js';
import { withMemories } from '../connection/choose-node.js';
import { consistencyOption, readCount, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { shownKey } from './shown-key.js';
import { oneLine } from '@engram/terminal/tables';
import { localMinute } from '../local-times.js';

interface ListOptions extends RemoteOptions, FilterOptions {
  readonly space?: string;
  readonly tag?: string;
  readonly limit?: number;
  readonly order?: string;
  readonly cursor?: string;
  readonly consistency?: Consistency;
}

export function listCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withFilterOptions(withRemoteOptions(program.command('list')))
    .description('list the memories of a space, a page at a time')
    .option('-s, --space <space>', 'which space (default: default)')
    .option('-t, --tag <tag>', 'only memories with this tag', readOnlyTag)
    .option('-n, --limit <count>', 'at most this many (default: 100)', readCount)
    .addOption(new Option('--order <order>', 'by id, or by time (default: id)').choices(['id', 'oldest', 'newest']))
    .option('--cursor <cursor>', 'cursor of the previous page')
    .addOption(consistencyOption())
    .action((options: ListOptions) =>
      withMemories(cli, options, async (client) => exit(await list(cli, client, options))),
    );
}

function readOnlyTag(tag: string, before: string | undefined): string {
  if (before !== undefined) throw new InvalidArgumentError('A list takes one tag; `engram recall` takes several.');
  return tag;
}

/** @returns the exit code */
export async function list(cli: Cli, client: ApiClient, options: ListOptions): Promise<number> {
  const page = await client.list({ ...options, metadata: metadataFields(options) });
  if (options.json === true) print(cli.stdout, jsonText(page));
  else await printPage(cli, page);
  if (page.partial === undefined) return exitCodes.ok;
  if (options.json !== true)
    print(cli.stderr, `partial: the latest memories may be missing, and forgotten ones shown: ${page.partial}`);
  return exitCodes.partial;
}

async function printPage(cli: Cli, { memories, next }: ListPage): Promise<void> {
  if (memories.length === 0)
    return print(cli.stdout, next === undefined ? 'no memories' : `none so far; more: --cursor ${next}`);
  const hasKeys = memories.some(shownKey);
  const rows = memories.map(({ id, when, tags, content, superseded, ...memory }) => ({
    text: superseded === true ? `(superseded) ${content}` : content,
    cells: [...(hasKeys ? [shownKey(memory)] : []), oneLine(tags.join(', '), 30), localMinute(when), id],
  }));
  const { fittedTable } = await import('../output/fitted-table.js');
  print(cli.stdout, fittedTable(cli, ['content', ...(hasKeys ? ['key'] : []), 'tags', 'when', 'id'], rows));
  if (next !== undefined) print(cli.stdout, `more: --cursor ${next}`);
}
