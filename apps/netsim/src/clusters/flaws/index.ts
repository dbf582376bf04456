import { memoryFlaws } from '../../memories/flaws.js';
import { named } from '../../named.js';
import { acknowledgesBeforeSync } from './acknowledges-before-sync.js';
import { callsUnknownFailed } from './calls-unknown-failed.js';
import type { ClusterFlaw } from './flaw.js';
import { ignoresLease } from './ignores-lease.js';
import { neverTakesOver } from './never-takes-over.js';

/** The bugs that can be planted in the nodes of a cluster. */
export const clusterFlaws: readonly ClusterFlaw[] = [
  acknowledgesBeforeSync,
  ignoresLease,
  neverTakesOver,
  callsUnknownFailed,
];

/** Throws `invalid_argument` with the nearest name if the name is unknown. */
export const clusterFlawNamed = (name: string): ClusterFlaw => named('flaw', name, [...clusterFlaws, ...memoryFlaws]);
