/** Takes the place of `index.ts` in the small bundle that the hooks run, because each prompt waits for its start. */
import type { Cli } from '../cli.js';
import { remindCommand } from './remind.js';
import { emptyProgram, runProgram } from '../run-program.js';

export { exitCodes, Interrupted } from '@engram/terminal';

export function runCli(argv: readonly string[], cli: Cli): Promise<number> {
  return runProgram(argv, cli, (expanded) => {
    const program = emptyProgram(expanded);
    remindCommand(program, expanded);
    return program;
  });
}
