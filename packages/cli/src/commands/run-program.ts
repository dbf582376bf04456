import { Command } from 'commander';
import { version } from '@engram/common/version';
import { exitCodes } from '@engram/terminal';
import type { Cli } from './cli.js';
import { reportFailure } from './output/failures.js';
import { expandPaths, withHomeExpanded } from '@engram/terminal/home-paths';
import { requireKnownCommand } from './known-command.js';

/** Runs one of the commands that `build` declares, and returns the exit code. Never throws. */
export async function runProgram(
  argv: readonly string[],
  cli: Cli,
  build: (cli: Cli, exit: (code: number) => void) => Command,
): Promise<number> {
  let code: number = exitCodes.ok;
  const program = build({ ...cli, env: withHomeExpanded(cli.env) }, (chosen) => (code = chosen));
  try {
    requireKnownCommand(program, argv);
    await program.parseAsync(argv, { from: 'user' });
    return code;
  } catch (error) {
    const failed = reportFailure(cli, error, argv.includes('--json'));
    // Clients run it when a session begins, and some end the session if it fails.
    return argv[0] === 'remind' ? exitCodes.ok : failed;
  }
}

/** The program without its commands. */
export function emptyProgram(cli: Cli): Command {
  return new Command('engram')
    .description('Durable memory for agents and services: store, recall, forget.')
    .version(version, '-v, --version', 'print the version')
    .helpOption('-h, --help', 'show help')
    .helpCommand('help [command]', 'show help for a command')
    .configureHelp({ helpWidth: 100 })
    .showSuggestionAfterError(true)
    .configureOutput({
      writeOut: (text) => void cli.stdout.write(text),
      // Parse errors are also thrown, and `reportFailure` prints them once. Only the usage text of an incomplete
      // command is printed here.
      writeErr: (text) => void (text.startsWith('Usage:') && cli.stderr.write(text)),
      getOutHasColors: () => false,
      getErrHasColors: () => false,
    })
    .hook('preAction', (_, command) => expandPaths(command, cli))
    .exitOverride();
}
