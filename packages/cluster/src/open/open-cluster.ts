import type { Cluster } from './cluster.js';
import { openClient } from './open-client.js';
import type { OpenClusterOptions } from './options.js';
import { holdDirectory } from './thread/hold-directory.js';

/**
 * Returns a store and locks that processes share. It opens nothing before the first call.
 *
 * - Without `peers`, all processes of a directory share them. The first holds the node, and another takes over when it ends.
 * - With `peers` and `key`, this process is a client of those nodes. It has no disk, port, vote or replica.
 * - With a `directory` too, it is one of the nodes.
 *
 * @throws EngramError `invalid_options`
 */
export function openCluster(options?: OpenClusterOptions): Cluster {
  return openClient(options, holdDirectory);
}
