import { InvalidArgumentError, type Command } from 'commander';
import { EngramError } from '@engram/kernel';
import type { ApiClient } from '../connection/api-client.js';
import { exitCodes, jsonText, print, type Cli } from '../cli.js';
import type { ForgetMatchingOptions } from './erase.js';
import { reportFailure, UsageError } from '../output/failures.js';
import { counted } from '../output/missing.js';
import { withFilterOptions } from './filters.js';
import { withClient, withRemoteOptions, type RemoteOptions } from '../connection/remote.js';

interface ForgetOptions extends RemoteOptions {
  readonly space?: string;
}

export function forgetCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withFilterOptions(withRemoteOptions(program.command('forget')))
    .description('forget memories for good, by id or by filter; their ids are never used again')
    .argument('[id...]', 'which memories; leave them out to use the filters')
    .option('-s, --space <space>', 'where they are (default: default)')
    .option('-t, --tag <tag>', 'only memories with this tag', readOnlyTag)
    .option('--dry-run', 'only count what the filters match')
    .option('-y, --yes', 'do not ask before forgetting what the filters match')
    .action((ids: string[], options: ForgetMatchingOptions) => {
      checkSelection(ids, options);
      return withClient(cli, options, async (client) =>
        exit(
          ids.length > 0
            ? await forget(cli, client, ids, options)
            : await (await import('./erase.js')).forgetMatching(cli, client, options),
        ),
      );
    });
}

function checkSelection(
  ids: readonly string[],
  { tag, after, before, author, where, match, dryRun }: ForgetMatchingOptions,
): void {
  const hasFilter = (tag ?? after ?? before ?? author ?? where ?? match) !== undefined;
  if (ids.length === 0 && !hasFilter)
    throw new UsageError(
      'name what to forget: ids, or --tag, --author, --where, --match, --after or --before',
      '`engram spaces delete` removes a whole space.',
    );
  if (ids.length > 0 && (hasFilter || dryRun === true))
    throw new UsageError(
      'ids cannot be combined with filters or --dry-run',
      'Nothing was changed. Leave out one or the other.',
    );
}

function readOnlyTag(tag: string, before: string | undefined): string {
  if (before !== undefined) throw new InvalidArgumentError('Forget one tag at a time.');
  return tag;
}

/** @throws EngramError `version_conflict` for a version whose key has a later memory */
async function checkNoValueLeft(client: ApiClient, id: string, space: string | undefined): Promise<void> {
  const { laterValueOf } = await import('@engram/api/origins');
  const present = await laterValueOf(id, (slot) => client.get(slot, space)).catch((error: unknown) => {
    // An API key may forget what it cannot read.
    if (error instanceof EngramError && ['memory_not_found', 'forbidden'].includes(error.code)) return undefined;
    throw error;
  });
  if (present === undefined) return;
  throw new EngramError('version_conflict', `That version was replaced; its key has ${present.id}.`, {
    hint: 'The key keeps its value. To remove that too, forget the present version.',
  });
}

/**
 * Forgets the memories one after the other. A failure is printed and does not stop the others. Repeating the command
 * is safe.
 *
 * @returns the exit code
 */
export async function forget(
  cli: Cli,
  client: ApiClient,
  ids: readonly string[],
  options: ForgetOptions,
): Promise<number> {
  const { space, json } = options;
  const { mentionFields, mentionsOf, printMentions } = await import('./mentions.js');
  let code: number = exitCodes.ok;
  for (const id of ids) {
    try {
      const mentions = await mentionsOf(client, space, async () => [await client.get(id, space)]);
      const exchanges = await client.forget(id, space);
      await checkNoValueLeft(client, id, space);
      const fields = { id, forgotten: true, ...(exchanges > 0 && { exchanges }), ...mentionFields(mentions) };
      const along = exchanges > 0 ? ` and ${counted(exchanges, 'exchange')} that stored it` : '';
      print(cli.stdout, json === true ? jsonText(fields) : `forgot ${id}${along}`);
      printMentions(cli, mentions, options);
    } catch (error) {
      code = reportFailure(cli, error, json === true);
    }
  }
  return code;
}
