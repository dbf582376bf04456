import type { Command } from 'commander';
import type { CheckOptions } from './check-config.js';
import { print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { withStartFlags } from './start-flags.js';

export function configCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  const config = program.command('config').description('check the configuration, or print its reference');
  withStartFlags(config.command('check'))
    .description('print every value with its source and any warnings; takes the flags of `start`')
    .option('--json', 'print JSON for scripts')
    .addHelpText(
      'after',
      '\nExit codes: 0 a start would go through, with warnings or without; 1 it would be refused; 2 called wrongly.',
    )
    .action(async (options: CheckOptions) => {
      const { checkConfig } = await import('./check-config.js');
      exit(await checkConfig(cli, options));
    });
  config
    .command('reference')
    .description('print the reference of all keys as Markdown')
    .action(async () => {
      const { renderConfigReference } = await import('../../config/index.js');
      print(cli.stdout, renderConfigReference());
    });
}
