import { EngramError } from '@engram/kernel';
import type { Command } from 'commander';
import { exitCodes, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { everyMemory, type Unread } from './every-memory.js';
import { UsageError } from '@engram/common/usage-error';
import { importFile } from '../import/import.js';
import { withMemories } from '../connection/choose-node.js';
import { withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import type { ApiClient } from '@engram/contract/client/api-client';

export function reembedCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('reembed'))
    .description('copy a space into a new one, where all memories have vectors of the model that the node uses now')
    .argument('<space>', 'the space to copy; it stays as it is')
    .argument('<new-space>', 'where the copies go')
    .addHelpText(
      'after',
      '\nThe node needs a model: `engram start --embedder minilm`. Ids, times, tags, metadata and the settings of the\nspace stay, but a key may get another version.\nWhat is forgotten later has to be forgotten in both spaces. After an interruption, run it again.',
    )
    .action((from: string, to: string, options: RemoteOptions) =>
      withMemories(cli, options, async (client) => exit(await reembed(cli, client, from, to, options))),
    );
}

/** @returns the exit code: 3 if something could not be read, 1 if something could not be stored or has no vector */
async function reembed(cli: Cli, client: ApiClient, from: string, to: string, options: RemoteOptions): Promise<number> {
  if (from === to) throw new UsageError('A space cannot be copied into itself.', 'Name a new space.');
  const { models } = await client.status();
  if (!models.some(({ role, state }) => role === 'embedder' && state === 'ready'))
    throw new EngramError('unavailable', 'nothing was copied, because the node has no model that is ready', {
      hint: 'Start it with --embedder minilm, and wait until `engram status` says so.',
    });
  const list = async () => ({ spaces: [await client.space(from)], partial: false, missing: [] });
  const listed = await list();
  const memories = everyMemory(cli, client, listed, list);
  let unread: Unread | undefined;
  async function* lines(): AsyncGenerator<string> {
    let next = await memories.next();
    for (; next.done !== true; next = await memories.next()) {
      const { embedding: _old, ...memory } = next.value;
      yield `${JSON.stringify(memory)}\n`;
    }
    unread = next.value;
  }
  const code = await importFile(cli, client, { lines: lines() }, { ...options, space: to });
  const missed = unread?.spaces[0];
  if (missed !== undefined) print(cli.stderr, `partial: ${from} was not read to the end: ${missed.reason}`);
  const { policy } = listed.spaces[0]!;
  const { dimension, policy: own } = await client.space(to);
  if (Object.keys(policy).length > 0 && Object.keys(own).length === 0) await client.setSpacePolicy(to, policy);
  if (dimension === undefined) {
    print(
      cli.stderr,
      `${to} has no vectors, because the node has no model.\nhint: Start it with --embedder minilm, and copy ${from} into another new space.`,
    );
    return exitCodes.failed;
  }
  return missed === undefined ? code : exitCodes.partial;
}
