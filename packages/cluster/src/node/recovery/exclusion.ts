/** The file `excluded`. Lost nodes may be a majority of their former cluster, and without it would serve again after a restart. */
import { join } from 'node:path';
import { EngramError, type Log } from '@engram/kernel';
import type { LogFileSystem } from '@engram/replication';
import type { ReplicatingNode } from '../replicating-node.js';
import { readText, writeDurably } from '../storage/durable-file.js';

export const exclusionFile = 'excluded';
const reason =
  'its cluster was recovered without it; save what you need of its state, then start it with an empty data directory and a recovered node among its seeds';

export interface ExclusionParts {
  readonly host: { readonly files: LogFileSystem };
  readonly node: ReplicatingNode;
  readonly directory: string;
  readonly log: Log;
}

/** Stops a node for good. The file comes first, because a listener of the failure may end the process. */
export async function exclude({ host, node, directory, log }: ExclusionParts): Promise<void> {
  if (node.isClosing) return;
  node.driver.links.admitOnly(() => false);
  await writeDurably(join(directory, exclusionFile), `${reason}\n`, host.files).catch((err: unknown) =>
    log.error({ err }, 'this node cannot record that a recovery has excluded it; do not start it again with this disk'),
  );
  node.driver.recovery.stop(reason);
}

/** @throws EngramError `invalid_config` */
export async function checkIsNotExcluded(directory: string, files: LogFileSystem): Promise<void> {
  const file = join(directory, exclusionFile);
  if ((await readText(file, files)) === undefined) return;
  throw new EngramError(
    'invalid_config',
    `The node of ${directory} cannot start, because its cluster was recovered without it.`,
    {
      hint: `With an empty data directory, it joins the recovered cluster. To run the former cluster instead, delete ${file}, and keep the recovered nodes and their clients away from it.`,
    },
  );
}
