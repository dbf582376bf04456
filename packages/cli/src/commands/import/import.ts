import { Option, type Command } from 'commander';
import type { ApiClient } from '@engram/contract/client/api-client';
import type { Cli } from '../cli.js';
import { UsageError } from '@engram/common/usage-error';
import { withRemoteOptions } from '../connection/remote.js';
import { importForms, type GivenLines, type ImportOptions } from '@engram/import/options';

export function importCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('import'))
    .description(
      'store the memories of a file: an export, Markdown notes, CSV, a transcript, or JSON, also that of ChatGPT, Claude, mem0 or server-memory',
    )
    .argument('<file>', 'the file, or a directory of notes or chats; - reads standard input')
    .option('-s, --space <space>', 'store every memory in this space, whatever the file says')
    .addOption(new Option('--from <format>', 'file format (default: detected from its content)').choices(importForms))
    .option('--encoding <name>', 'of text that is not UTF-8, such as windows-1252 or utf-16le')
    .option('--text-columns <names>', 'of a table or JSON: the columns that make the text, such as Title,Author')
    .option('--no-ignore', 'also read the files of a directory that Git ignores')
    .option('--keep-secrets', 'store the passwords and tokens in a transcript, instead of masking them')
    .option('--sync', 'also remove the stored notes that the Markdown files have lost or changed')
    .option(
      '--force',
      'with --sync: also empty a directory, remove notes whose origin is in doubt, and overrule a later checkout',
    )
    .option('--restore', 'store notes and chats again that were forgotten on purpose')
    .option('--overwrite', 'also put the keys that the node has put or forgotten itself, or has a newer value of')
    .option('--dry-run', 'change nothing; say what would be stored and removed, and show the first memories')
    .addHelpText(
      'after',
      "\nA memory without an id gets one made from what it says, so a second import stores nothing twice.\nBad records are reported and left out.\nIf no node is named and none runs, everything but Engram's own format goes to the memories of your agents.",
    )
    .action(async (file: string, options: ImportOptions) => {
      const [{ openInput }, { withNode }, { storeInput }] = await Promise.all([
        import('@engram/import/input'),
        import('./node.js'),
        import('@engram/import/store-input'),
      ]);
      if (options.force === true && options.sync !== true)
        throw new UsageError('--force has no effect without --sync', 'Add --sync, or leave --force out.');
      const input = await openInput(cli, file, options);
      if (
        (options.sync === true || (options.restore === true && input.form !== 'transcript')) &&
        input.trees.length === 0
      )
        throw new UsageError(
          `${options.sync === true ? '--sync needs' : '--restore needs a transcript,'} a Markdown file or a directory, and ${file === '-' ? 'standard input is neither' : `${file} is read as ${input.form}`}`,
          'Nothing was changed. For notes that are taken for another format, add --from markdown.',
        );
      exit(await withNode(cli, options, input.form, (node, used = options) => storeInput(cli, node, input, used)));
    });
}

/** Stores JSON Lines in Engram's own format. Returns the exit code. */
export async function importFile(cli: Cli, node: ApiClient, file: GivenLines, options: ImportOptions): Promise<number> {
  const [{ openInput }, { storeInput }] = await Promise.all([
    import('@engram/import/input'),
    import('@engram/import/store-input'),
  ]);
  return storeInput(cli, node, await openInput(cli, file, { from: 'engram' }), options);
}
