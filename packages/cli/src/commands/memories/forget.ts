import { InvalidArgumentError, type Command } from 'commander';
import type { ApiClient } from '@engram/contract/client/api-client';
import type { Cli } from '../cli.js';
import type { ForgetMatchingOptions } from './erase.js';
import { UsageError } from '@engram/common/usage-error';
import { withFilterOptions } from './filters.js';
import { withMemories } from '../connection/choose-node.js';
import { withRemoteOptions } from '../connection/remote.js';

interface Options extends ForgetMatchingOptions {
  readonly key?: string;
}

export function forgetCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withFilterOptions(withRemoteOptions(program.command('forget')))
    .description('forget memories for good, by id, by key or by filter; their ids are never used again')
    .argument('[id...]', 'which memories; leave them out to use --key or the filters')
    .option('-s, --space <space>', 'where they are (default: default)')
    .option('--key <key>', 'the memory of this key; the key can be used again', readOnlyKey)
    .option('-t, --tag <tag>', 'only memories with this tag', readOnlyTag)
    .option('--dry-run', 'only say what would be forgotten')
    .option('-y, --yes', 'do not ask before forgetting what the filters match')
    .action((ids: string[], options: Options) => {
      checkSelection(ids, options);
      return withMemories(cli, options, async (client) => exit(await forget(cli, client, ids, options)));
    });
}

async function forget(cli: Cli, client: ApiClient, ids: readonly string[], options: Options): Promise<number> {
  if (ids.length === 0 && options.key === undefined) {
    const { forgetMatching } = await import('./erase.js');
    return forgetMatching(cli, client, options);
  }
  const { forgetIds, forgetKey } = await import('./forget-named.js');
  return options.key === undefined
    ? forgetIds(cli, client, ids, options)
    : forgetKey(cli, client, options.key, options);
}

function checkSelection(ids: readonly string[], { key, tag, after, before, author, where, match }: Options): void {
  const hasFilter = (tag ?? after ?? before ?? author ?? where ?? match) !== undefined;
  const ways = [ids.length > 0, key !== undefined, hasFilter].filter(Boolean).length;
  if (ways === 0)
    throw new UsageError(
      'name what to forget: ids, --key, or --tag, --author, --where, --match, --after or --before',
      '`engram spaces delete` removes a whole space.',
    );
  if (ways > 1)
    throw new UsageError('ids, --key and filters cannot be combined', 'Nothing was changed. Use only one of them.');
}

function readOnlyKey(key: string, before: string | undefined): string {
  if (before !== undefined) throw new InvalidArgumentError('Forget one key at a time.');
  return key;
}

function readOnlyTag(tag: string, before: string | undefined): string {
  if (before !== undefined) throw new InvalidArgumentError('Forget one tag at a time.');
  return tag;
}
