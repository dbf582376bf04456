import { Option, type Command } from 'commander';
import type { ApiClient } from './api-client.js';
import type { Cli } from './cli.js';
import { withRemoteOptions, type RemoteOptions } from './remote.js';

const importForms = ['engram', 'server-memory', 'mem0', 'markdown', 'csv'] as const;

export type ImportForm = (typeof importForms)[number];

export interface ImportOptions extends RemoteOptions {
  readonly space?: string;
  readonly from?: ImportForm;
  readonly encoding?: string;
  readonly dryRun?: boolean;
}

/** Lines that are not in a file. */
export interface GivenLines {
  readonly lines: AsyncIterable<string>;
}

export function importCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('import'))
    .description('store the memories of a file: an export, Markdown notes, CSV, or the JSON of mem0 or server-memory')
    .argument('<file>', 'the file, or a directory of Markdown notes; - reads standard input')
    .option('-s, --space <space>', 'store every memory in this space, whatever the file says')
    .addOption(new Option('--from <format>', 'file format (default: detected from its content)').choices(importForms))
    .option('--encoding <name>', 'of text that is not UTF-8, such as windows-1250 or shift_jis')
    .option('--dry-run', 'store nothing; say what would be stored, and show the first memories')
    .addHelpText(
      'after',
      "\nA memory without an id gets one made from what it says, so a second import stores nothing twice.\nBad records are reported and left out.\nIf no node is named and none runs, everything but Engram's own format goes to the memories of your agents.",
    )
    .action(async (file: string, options: ImportOptions) => {
      const [{ openInput }, { withNode }, { storeInput }] = await Promise.all([
        import('./import/input.js'),
        import('./import/node.js'),
        import('./import/store-input.js'),
      ]);
      const input = await openInput(cli, file, options.from, options.encoding);
      exit(await withNode(cli, options, input.form, (node) => storeInput(cli, node, input, options)));
    });
}

/** Stores JSON Lines in Engram's own format. Returns the exit code. */
export async function importFile(cli: Cli, node: ApiClient, file: GivenLines, options: ImportOptions): Promise<number> {
  const [{ openInput }, { storeInput }] = await Promise.all([
    import('./import/input.js'),
    import('./import/store-input.js'),
  ]);
  return storeInput(cli, node, await openInput(cli, file, 'engram'), options);
}
