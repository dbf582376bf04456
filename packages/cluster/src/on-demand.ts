/**
 * What the loader of Node.js gets for `index.ts`: the same exports, but the code of a running node loads with the first start.
 *
 * Bundlers and Jest get `index.ts`. An `import()` would split a bundle, and Jest may reset its modules before the start.
 */
import { partsOf } from '@engram/kernel/internal/service-host';
import { isPlainObject } from '@engram/kernel/internal/realms';
import type * as Whole from './node/start-cluster-node.js';

export { Keyring } from '@engram/kernel/internal/keyring';
export * from './core/index.js';
export { ClusterNode } from './node/cluster-node.js';
export { ClusterKeyring } from './node/membership/cluster-keyring.js';

export const startClusterNode: typeof Whole.startClusterNode = async (given, state) => {
  // The caller may change its object while the code loads.
  const options = isPlainObject(given) ? { ...given } : given;
  // Virtual time cannot wait for a file, so a simulated host brings the code along.
  const start =
    partsOf<Pick<typeof Whole, 'startClusterNode'>>(options?.host).startClusterNode ??
    (await import('./node/start-cluster-node.js')).startClusterNode;
  return start(options, state);
};
