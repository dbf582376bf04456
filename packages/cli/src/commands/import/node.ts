/** Connects an import to its node. */
import { existsSync } from 'node:fs';
import { EngramError } from '@engram/kernel';
import type { ApiClient } from '@engram/contract/client/api-client';
import { harmless, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import type { ImportForm, ImportOptions } from '@engram/import/options';
import { chooseNode, namesNode } from '../connection/choose-node.js';
import { withClient } from '../connection/remote.js';

/** `used` are the options that lead to the node. */
type Action = (node: ApiClient | undefined, used?: ImportOptions) => Promise<number>;

/** Each client may have been set up with a space of its own, so none of them is the default here. */
const spaceNote = 'note: this goes to the space default; if your agents were set up with --space, give the same here';

/**
 * Runs `action` with the node that other commands use. Where there is none, notes and files of other products begin the memory of the
 * user's agents.
 *
 * A dry run needs no node, and creates no data directory. `action` then gets undefined.
 */
export async function withNode(cli: Cli, given: ImportOptions, form: ImportForm, action: Action): Promise<number> {
  const options = await chooseNode(cli, given, form === 'engram' ? 'never' : 'always');
  const { dataDir, dryRun = false } = options;
  if (dataDir !== given.dataDir && options.space === undefined) print(cli.stderr, spaceNote);
  if (dryRun && dataDir !== undefined && !existsSync(dataDir)) return action(undefined);
  let hasAnswered = false;
  try {
    return await withClient(cli, { ...options, mayBegin: !dryRun }, async (client) => {
      // Fails at once when the node is unreachable, instead of after all retries.
      await client.ping();
      hasAnswered = true;
      return action(client, options);
    });
  } catch (error) {
    if (hasAnswered || !(error instanceof EngramError) || error.code === 'invalid_argument') throw error;
    // Without its node, a sync could not say what it would remove.
    if (!dryRun || options.sync === true) throw error;
    if (namesNode(cli, options)) print(cli.stderr, harmless(`note: ${error.message}`));
    return action(undefined);
  }
}
