import { writeFile } from 'node:fs/promises';
import { replaceFile, syncName } from '@engram/kernel/internal/node';
import { InvalidArgumentError, Option, type Command } from 'commander';
import { roleNames, type Role } from '@engram/contract/roles';
import type { Wire } from '@engram/contract/wire';
import { jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { defaultCommand } from '../default-command.js';
import { collect, withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { renderTable } from '@engram/terminal/tables';
import { localDay, localMinute } from '../local-times.js';

interface CreateOptions extends RemoteOptions {
  readonly name: string;
  readonly role: Role[];
  readonly space?: string[];
  readonly expires?: string;
  readonly output?: string;
}
interface RotateOptions extends RemoteOptions {
  readonly overlap?: string;
  readonly output?: string;
}

export function keysCommand(program: Command, cli: Cli): void {
  const keys = program.command('keys').description('create, list, rotate and revoke API keys');
  withRemoteOptions(keys.command('create'))
    .description('create a key and print its secret, which cannot be shown again')
    .requiredOption('--name <name>', 'name of the key')
    .addOption(
      new Option('--role <role>', `what it may do: ${roleNames.join(', ')}; may be repeated`)
        .argParser(collectRoles)
        .makeOptionMandatory(),
    )
    .option('--space <space>', 'for which space; may be repeated; team-* matches a prefix, * all spaces', collect)
    .option('--expires <duration>', 'how long it is valid, such as 30d (default: until it is revoked)')
    .option('-o, --output <file>', 'write the key to a new file that only you can read, instead of printing it')
    .action((options: CreateOptions) =>
      withClient(cli, options, async (client) => {
        const { name, role: roles, space: spaces, expires } = options;
        const created = await client.createKey({
          name,
          roles,
          ...(spaces && { spaces }),
          ...(expires !== undefined && { expires_in: expires }),
        });
        await show(cli, created, options, `created ${describe(created)}; nobody can see it again`);
      }),
    );
  withRemoteOptions(defaultCommand(keys, 'list'))
    .description('list the keys, without their secrets')
    .action((options: RemoteOptions) =>
      withClient(cli, options, async (client) => {
        const list = await client.keys();
        print(cli.stdout, options.json === true ? jsonText(list) : renderKeys(list.keys));
      }),
    );
  withRemoteOptions(keys.command('rotate'))
    .description('print a new secret for a key; the old one stays valid for a grace period')
    .argument('<id>', 'which key')
    .option('-o, --output <file>', 'write the key to a file that only you can read, instead of printing it')
    .option('--overlap <duration>', 'how long the old secret stays valid, 0s to end it now (default: 24h)')
    .action((id: string, options: RotateOptions) =>
      withClient(cli, options, async (client) => {
        const rotated = await client.rotateKey(id, options.overlap);
        const until = rotated.rotating_until;
        const before =
          until === undefined ? 'the old one is not valid any more' : `the old one is valid until ${until}`;
        await show(cli, rotated, options, `${describe(rotated)} has a new secret; ${before}`);
      }),
    );
  withRemoteOptions(keys.command('revoke'))
    .description('revoke keys immediately')
    .argument('<id...>', 'which keys')
    .action((ids: readonly string[], options: RemoteOptions) =>
      withClient(cli, options, async (client) => {
        for (const id of ids) {
          const revoked = await client.revokeKey(id);
          print(cli.stdout, options.json === true ? jsonText(revoked) : `revoked ${describe(revoked)}`);
        }
      }),
    );
}

function collectRoles(value: string, before: readonly string[] | undefined): readonly string[] {
  if (!(roleNames as readonly string[]).includes(value))
    throw new InvalidArgumentError(`The roles are ${roleNames.join(', ')}.`);
  return collect(value, before);
}

/** Prints the key alone on standard output, so that a script can store it. */
async function show(
  cli: Cli,
  key: Wire<'NewKey'>,
  { json, output }: RemoteOptions & { readonly output?: string },
  said: string,
): Promise<void> {
  if (output !== undefined) {
    const beside = `${output}.new`;
    try {
      await writeFile(beside, `${key.key}\n`, { mode: 0o600, flag: 'wx', flush: true });
      // A file that exists would keep its mode, so it is replaced.
      await replaceFile(beside, output);
      await syncName(output);
      return print(cli.stdout, `${said}; it is in ${output}`);
    } catch (error) {
      // Otherwise there would be a key that nobody has.
      print(cli.stderr, `the key could not be written to ${output}: ${(error as Error).message}`);
    }
  }
  if (json === true) return print(cli.stdout, jsonText(key));
  print(cli.stderr, said);
  print(cli.stdout, key.key);
}

function describe({ name, id }: Wire<'KeySummary'>): string {
  return `the key ${name} (${id})`;
}

function renderKeys(keys: readonly Wire<'KeySummary'>[]): string {
  if (keys.length === 0) return 'there are no keys; `engram keys create` makes one';
  return renderTable(
    ['id', 'name', 'roles', 'spaces', 'created', 'expires'],
    keys.map(({ id, name, roles, spaces, created_at: created, expires_at: expires, state }) => [
      id,
      name,
      roles.join(', '),
      spaces.join(', ') || '-',
      localDay(created),
      state === 'expired' ? 'expired' : expires === undefined ? 'never' : localMinute(expires),
    ]),
  );
}
