import { unreachable } from '@engram/kernel';
import type { NodeTuning } from '../../../src/node/node-tuning.js';
import type { Ledger } from '../../../src/testing/ledger.js';
import type { Cluster } from '../../../src/testing/simulate-cluster.js';
import { letDiskAil, letTwoDisksCrawl, stallMoves } from './ailing-disk.js';
import { damageFileInOutage, damageLastBatch, loseCheckpointUnnoticed, loseEndOfLog } from './damaged-file.js';
import type { Deployment } from './deployment.js';
import { deposePrimaries, failOver } from './failovers.js';
import { endureCondition } from './lasting-conditions.js';
import { loseMajorityAndPrimary } from './lost-majority.js';
import { grow, recover, remove, replaceDisks, scaleDown } from './member-changes.js';
import { upgrade } from './operator.js';
import { beginFaults, pauseLockHolder, rideOutOutage, sleepLong } from './outages.js';
import type { Operation, TrialEvent } from './plan.js';
import { replaceAll } from './replacement.js';
import {
  commandInSplit,
  foundSecondCluster,
  giveClientsDirectories,
  removeDirectory,
  runJobWithoutPeers,
  startWithoutDirectory,
} from './slips.js';
import { carrySteadyLoad, rollOut } from './slow-links.js';
import { failOverAfterSnapshot } from './snapshot-failover.js';
import type { Trial } from './trial.js';

/** Whether the workloads pause, because the event is about certain writes being the last. */
export const needsSilence = ({ kind }: TrialEvent): boolean =>
  ['damaged last batch', 'lost end of a log', 'failover after a snapshot', 'failover', 'long sleep'].includes(kind);

/** @param installed What the nodes get at their next start. */
export async function play(trial: Trial, event: TrialEvent, installed: NodeTuning): Promise<unknown> {
  const { cluster, random } = trial;
  const library = cluster as Cluster<Ledger>;
  const rest = (isResting: boolean): void => void (trial.readers = isResting ? trial.processes : []);
  switch (event.kind) {
    case 'random faults':
      return beginFaults(trial, event.disk)();
    case 'outage':
      trial.slowdown = 2;
      return rideOutOutage(trial, event);
    case 'steady load':
      return carrySteadyLoad(trial);
    case 'long sleep':
      return sleepLong(trial);
    case 'paused lock holder':
      return pauseLockHolder(trial);
    case 'deposed primaries':
      return deposePrimaries(trial);
    case 'failover':
      return failOver(trial, event.moment);
    case 'failover after a snapshot':
      return trial.count('failovers within a snapshot', Number(await failOverAfterSnapshot(library, random)));
    case 'damaged file':
      return damageFileInOutage(cluster, trial.nemesis, random, rest);
    case 'damaged last batch':
      return damageLastBatch(cluster, random);
    case 'lost inventory':
      return loseCheckpointUnnoticed(cluster, random, rest);
    case 'lost end of a log':
      return trial.count(`end of a log ${await loseEndOfLog(cluster, event.returns)}`);
    case 'lost majority and primary':
      return loseMajorityAndPrimary(trial, event);
    case 'ailing disk':
      if (event.ailment !== 'stalls moves') return letDiskAil(cluster, event.ailment);
      trial.slowdown = 8;
      return stallMoves(library, random);
    case 'two slow disks':
      return letTwoDisksCrawl(cluster);
    case 'lasting condition':
      trial.slowdown = 16;
      return endureCondition(trial, event);
    case 'replacement':
      trial.slowdown = 16;
      return replaceAll(trial, event);
    case 'upgrade':
      return upgrade(library, installed);
    default:
      trial.slowdown = 4;
      return operate(trial as Trial<Deployment>, event);
  }
}

function operate(trial: Trial<Deployment>, event: Operation): Promise<void> {
  switch (event.kind) {
    case 'new disks':
      return replaceDisks(trial, event);
    case 'rollout':
      return rollOut(trial);
    case 'growth':
      return grow(trial, event.underFaults);
    case 'remove':
      return remove(trial, event.underFaults);
    case 'scale-down':
      return scaleDown(trial, event.apartMs);
    case 'recovery':
      return recover(trial, event.lostNodesReturn);
    case 'job without peers':
      return runJobWithoutPeers(trial);
    case 'new disk without peers':
      return foundSecondCluster(trial);
    case 'start without a directory':
      return startWithoutDirectory(trial);
    case 'clients with a directory':
      return giveClientsDirectories(trial);
    case 'removed directory':
      return removeDirectory(trial);
    case 'commands in a split':
      return commandInSplit(trial);
    default:
      return unreachable(event);
  }
}
