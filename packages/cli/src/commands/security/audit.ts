import type { Command } from 'commander';
import type { Wire } from '@engram/contract/wire';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { defaultCommand } from '../default-command.js';
import { readCount, withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { renderTable } from '@engram/terminal/tables';

interface ListOptions extends RemoteOptions {
  readonly limit?: number;
}

export function auditCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  const audit = program.command('audit').description('show administrative actions and refused requests');
  withRemoteOptions(defaultCommand(audit, 'list'))
    .description('list the latest entries of the audit log of a node; exits 1 if the log was changed')
    .option('-n, --limit <count>', 'at most this many (default: 100)', readCount)
    .action((options: ListOptions) =>
      withClient(cli, options, async (client) => {
        const found = await client.audit(options.limit);
        print(cli.stdout, options.json === true ? jsonText(found) : renderEntries(found));
        exit(warn(cli, found));
      }),
    );
  withRemoteOptions(audit.command('verify'))
    .description('verify the integrity of the audit log of a node; exits 1 if it was changed')
    .action((options: RemoteOptions) =>
      withClient(cli, options, async (client) => {
        const found = await client.audit(1);
        const { node, total, problem } = found;
        if (options.json === true) print(cli.stdout, jsonText({ node, total, problem }));
        else if (problem === undefined) print(cli.stdout, `the ${total} entries of ${node} are intact`);
        exit(warn(cli, found));
      }),
    );
  withRemoteOptions(audit.command('accept'))
    .description('accept the audit log of a node as it is, after you have investigated a failed check')
    .action((options: RemoteOptions) =>
      withClient(cli, options, async (client) => {
        await client.acceptAudit();
        const { problem } = await client.audit(1);
        print(
          cli.stdout,
          problem === undefined
            ? 'the log counts as intact from now on'
            : `the end of the log is accepted, but \`engram audit verify\` still reports: ${problem}`,
        );
      }),
    );
}

/** @returns the exit code */
function warn(cli: Cli, { node, problem }: Wire<'Audit'>): number {
  if (problem === undefined) return exitCodes.ok;
  print(cli.stderr, `the audit log of ${node} was changed: ${problem}`);
  return exitCodes.failed;
}

function renderEntries({ entries }: Wire<'Audit'>): string {
  return renderTable(
    ['at', 'key', 'what', 'concerns', 'result'],
    entries.map(({ at, key, name, what, path, space, result, left_out: leftOut }) => [
      at,
      name === undefined ? key : `${name} (${key})`,
      what,
      space ?? path ?? '-',
      leftOut === undefined ? result : `${result}, and ${leftOut} more before`,
    ]),
  );
}
