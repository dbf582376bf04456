import { memoryScenarios } from '../../memories/scenarios.js';
import { named } from '../../named.js';
import type { ClusterScenario } from '../scenario.js';
import { failover } from './failover.js';
import { fullDisk } from './full-disk.js';
import { handOver } from './hand-over.js';
import { join } from './join.js';
import { lostDisk } from './lost-disk.js';
import { oneWay } from './one-way.js';
import { pause } from './pause.js';
import { powerCut } from './power-cut.js';
import { rollingRestart } from './rolling-restart.js';
import { slowDisk } from './slow-disk.js';
import { split } from './split.js';
import { storm } from './storm.js';

/** All scenarios whose nodes replicate a ledger. */
export const clusterScenarios: readonly ClusterScenario[] = [
  failover,
  handOver,
  rollingRestart,
  split,
  oneWay,
  pause,
  powerCut,
  lostDisk,
  slowDisk,
  fullDisk,
  join,
  storm,
];

/** Throws `invalid_argument` with the nearest name if the name is unknown. */
export const clusterScenarioNamed = (name: string): ClusterScenario =>
  named('scenario', name, [...clusterScenarios, ...memoryScenarios]);
