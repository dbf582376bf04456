import type { Command } from 'commander';
import type { Wire } from '@engram/contract/wire';
import { jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { renderTable } from '@engram/terminal/tables';

interface ChangeOptions extends RemoteOptions {
  readonly force?: boolean;
}

/** Rotates the keys that all nodes share. A file holds them, and the same file lies on every node. */
export function keyringCommand(program: Command, cli: Cli): void {
  const keyring = program
    .command('keyring')
    .description('rotate the keys with which nodes encrypt traffic: add one, use it, remove the old one');
  keyring
    .command('generate')
    .description('print a new key, for cluster.swim.keys')
    .action(async () => {
      const { generateKey } = await import('@engram/swim');
      print(cli.stdout, generateKey());
    });
  withRemoteOptions(keyring.command('list'))
    .description('print which key each node encrypts with, and which others it accepts')
    .action((options: RemoteOptions) =>
      withClient(cli, options, async (client) => {
        const { members } = await client.members();
        print(
          cli.stdout,
          options.json === true
            ? jsonText(members.map(({ id, state, keys = [] }) => ({ node: id, state, keys })))
            : tableOf(members),
        );
      }),
    );
  keyring
    .command('add')
    .description('add a new key to a file, which nodes then accept but do not use yet; makes the file if there is none')
    .argument('<file>', 'the file that cluster.swim.keys_file names')
    .action(async (file: string) => {
      const { addKey } = await import('./keys-of-file.js');
      const id = await addKey(file);
      print(
        cli.stdout,
        `added key ${id} to ${file}\nCopy the file to every node. When \`engram keyring list\` shows the key on all of them: engram keyring use ${file} ${id}`,
      );
    });
  for (const [name, description, next] of [
    [
      'use',
      'let nodes encrypt with this key; refused while a node does not accept it yet',
      'When `engram keyring list` shows it as used on all of them, remove the old one with `engram keyring remove`.',
    ],
    ['remove', 'refuse this key from now on; refused while a node still encrypts with it', ''],
  ] as const)
    withRemoteOptions(keyring.command(name))
      .description(description)
      .argument('<file>', 'the file that cluster.swim.keys_file names')
      .argument('<id>', 'id of the key, as `engram keyring list` prints it')
      .option('--force', 'do not ask the nodes first')
      .action(async (file: string, id: string, options: ChangeOptions) => {
        const { changeKeys, checkKeyOnNodes } = await import('./keys-of-file.js');
        if (options.force !== true)
          await withClient(cli, options, async (client) => checkKeyOnNodes(name, id, (await client.members()).members));
        await changeKeys(name, file, id);
        const done = name === 'use' ? `${file} uses key ${id} now` : `removed key ${id} from ${file}`;
        print(cli.stdout, `${done}\nCopy the file to every node. ${next}`.trimEnd());
      });
}

function tableOf(members: readonly Wire<'ClusterNode'>[]): string {
  return renderTable(
    ['node', 'state', 'encrypts with', 'also accepts'],
    members.map(({ id, state, keys: [used = '-', ...others] = [] }) => [id, state, used, others.join(', ') || '-']),
  );
}
