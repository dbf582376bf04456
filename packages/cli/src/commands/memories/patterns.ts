import type { Command } from 'commander';
import type { ApiClient } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { withMemories } from '../connection/choose-node.js';
import { readCount, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { oneLine, readableDuration, renderTable } from '@engram/terminal/tables';
import { localDay } from '../local-times.js';

interface PatternsOptions extends RemoteOptions {
  readonly space?: string;
  readonly limit?: number;
}

export function patternsCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('patterns'))
    .description('show the topics that keep coming up in a space')
    .option('-s, --space <space>', 'which space (default: default)')
    .option('-n, --limit <count>', 'at most this many (default: 20)', readCount)
    .action((options: PatternsOptions) =>
      withMemories(cli, options, async (client) => exit(await patterns(cli, client, options))),
    );
}

/** @returns the exit code */
export async function patterns(cli: Cli, client: ApiClient, options: PatternsOptions): Promise<number> {
  const found = await client.patterns(options);
  if (options.json === true) print(cli.stdout, jsonText(found));
  else if (found.patterns.length === 0) print(cli.stdout, 'no patterns');
  else {
    const rows = found.patterns.map(({ label, sources, first, last, sample }) => [
      label,
      String(sources.length),
      localDay(first),
      localDay(last),
      oneLine(sample?.text ?? '', 60),
    ]);
    print(cli.stdout, renderTable(['pattern', 'memories', 'first', 'last', 'sample'], rows));
  }
  if (options.json !== true && found.age_ms > 0)
    print(cli.stderr, `computed ${readableDuration(found.age_ms)} ago; later memories may be missing`);
  if (found.partial === undefined) return exitCodes.ok;
  if (options.json !== true)
    print(cli.stderr, `partial: the latest memories may be missing, and forgotten ones shown: ${found.partial}`);
  return exitCodes.partial;
}
