import type { Command } from 'commander';
import { auditCommand } from './audit.js';
import { benchCommand } from './bench.js';
import type { Cli } from './cli.js';
import { backupCommand } from './backup.js';
import { capacityCommand } from './capacity.js';
import { certsCommand } from './certs.js';
import { clusterCommand } from './cluster.js';
import { configCommand } from './config.js';
import { conflictsCommand } from './conflicts.js';
import { diagnosticsCommand } from './diagnostics.js';
import { exportCommand } from './export.js';
import { fetchModelsCommand } from './fetch-models.js';
import { forgetCommand } from './forget.js';
import { historyCommand } from './history.js';
import { importCommand } from './import.js';
import { keysCommand } from './keys.js';
import { keyringCommand } from './keyring.js';
import { listCommand } from './list.js';
import { mcpCommand } from './mcp.js';
import { membersCommand } from './members.js';
import { recallCommand } from './recall.js';
import { pageCommand } from './page.js';
import { patternsCommand } from './patterns.js';
import { purgeCommand } from './purge.js';
import { reembedCommand } from './reembed.js';
import { remindCommand } from './remind.js';
import { restoreCommand } from './restore.js';
import { emptyProgram, runProgram } from './run-program.js';
import { setupCommand } from './setup.js';
import { spacesCommand } from './spaces.js';
import { startCommand, type Host } from './start.js';
import { statusCommand } from './status.js';
import { storeCommand } from './store.js';
import { upgradeCommand } from './upgrade.js';
import { walSalvageCommand } from './wal-salvage.js';

/** Runs the command line `engram <argv>` and returns the exit code. Never throws. */
export function runCli(argv: readonly string[], cli: Cli, host: Host): Promise<number> {
  return runProgram(argv, cli, (expanded, exit) => buildProgram(expanded, host, exit));
}

/**
 * Declares all commands. A command imports what only it needs when it runs, so that the others start quickly
 * (loaded-packages.slow.spec.ts).
 */
export function buildProgram(cli: Cli, host: Host, exit: (code: number) => void): Command {
  const program = emptyProgram(cli);
  startCommand(program, cli, exit, host);
  statusCommand(program, cli, exit);
  storeCommand(program, cli);
  recallCommand(program, cli, exit);
  listCommand(program, cli, exit);
  historyCommand(program, cli);
  forgetCommand(program, cli, exit);
  purgeCommand(program, cli, exit);
  spacesCommand(program, cli, exit);
  mcpCommand(program, cli);
  setupCommand(program, cli);
  remindCommand(program, cli);
  pageCommand(program, cli);
  patternsCommand(program, cli, exit);
  membersCommand(program, cli);
  clusterCommand(program, cli, exit);
  conflictsCommand(program, cli, exit);
  keysCommand(program, cli);
  auditCommand(program, cli, exit);
  diagnosticsCommand(program, cli, exit);
  benchCommand(program, cli, exit);
  capacityCommand(program, cli, exit);
  upgradeCommand(program, cli, exit);
  importCommand(program, cli, exit);
  exportCommand(program, cli, exit);
  fetchModelsCommand(program, cli);
  reembedCommand(program, cli, exit);
  backupCommand(program, cli, exit);
  restoreCommand(program, cli);
  configCommand(program, cli, exit);
  certsCommand(program, cli, exit);
  keyringCommand(program, cli);
  walSalvageCommand(program, cli);
  program.addHelpText(
    'after',
    '\nExit codes: 0 done, 1 failed, 2 called wrongly, 3 done in part: something could not be read, and standard error says what.\n`engram status`: 0 healthy, 1 failed or unreachable, 3 degraded, 4 no quorum.',
  );
  return program;
}
