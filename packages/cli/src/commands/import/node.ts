/** Picks the node that an import goes to. */
import { existsSync } from 'node:fs';
import { EngramError } from '@engram/kernel';
import { isOfAgents } from '../../agents/own-certificate.js';
import type { ApiClient } from '@engram/api/client/api-client';
import { harmless, print } from '@engram/common/terminal';
import type { Cli } from '../cli.js';
import type { ImportForm, ImportOptions } from '@engram/import/options';
import { userDirectory } from '@engram/common/home-paths';
import { defaultUrl, namesNode, withClient } from '../connection/remote.js';

/** `used` are the options that lead to the node. */
type Action = (node: ApiClient | undefined, used?: ImportOptions) => Promise<number>;

/**
 * Runs `action` with the node that other commands use. If none is named and none runs, notes and files of other
 * products go to the node of the user's agents. An export does not: a script that restores one waits for its server.
 *
 * A dry run needs no node, and creates no data directory. `action` then gets undefined.
 */
export async function withNode(cli: Cli, options: ImportOptions, form: ImportForm, action: Action): Promise<number> {
  const { dataDir, dryRun = false } = options;
  if (dryRun && dataDir !== undefined && !existsSync(dataDir)) return action(undefined);
  const mayGoToAgents = !namesNode(cli, options) && form !== 'engram';
  const ofAgents = userDirectory(cli.env);
  let hasAnswered = false;
  let isDefault = false;
  try {
    return await withClient(cli, { ...options, mayBegin: !dryRun }, async (client) => {
      isDefault = client.url === defaultUrl;
      // Fails at once when the node is unreachable, instead of after all retries.
      await client.ping();
      hasAnswered = true;
      if (mayGoToAgents && (await isOfAgents(ofAgents)))
        print(
          cli.stderr,
          `note: this goes to ${client.url}; for the memories of your agents, add --data-dir ${ofAgents}, and --space if they were set up with one`,
        );
      return action(client, options);
    });
  } catch (error) {
    if (hasAnswered || !(error instanceof EngramError) || error.code === 'invalid_argument') throw error;
    if (mayGoToAgents && isDefault && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED') {
      print(cli.stderr, agentsNote(ofAgents, options.space));
      return withNode(cli, { ...options, dataDir: ofAgents }, form, action);
    }
    // Without its node, a sync could not say what it would remove.
    if (!dryRun || options.sync === true) throw error;
    if (namesNode(cli, options)) print(cli.stderr, harmless(`note: ${error.message}`));
    return action(undefined);
  }
}

/** Each client may have been set up with a space of its own, so none of them is the default here. */
export function agentsNote(directory: string, space: string | undefined): string {
  const note = `note: no node runs at ${defaultUrl}, so this goes to the memories of your agents in ${directory}`;
  return `${note}, space ${space ?? 'default; if they were set up with --space, give the same --space here'}`;
}
