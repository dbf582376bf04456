import type { Log } from '@engram/kernel';
import type { ReplicationObserver } from '../replicating-node.js';
import { summarizeMapChanges } from './map-change-summary.js';
import type { MembershipLifecycle } from './membership.js';

/** Writes what happens to replication to the log, and to the events of the cluster. */
export function replicationReports(log: Log, note: MembershipLifecycle['recordEvent']): ReplicationObserver {
  return {
    onMapChanged: ({ version: epoch }, changes) => {
      const news = summarizeMapChanges(changes);
      log.info({ epoch, ...(news !== '' && { news }) }, 'space assignment changed');
      note('assignment-changed', `epoch ${epoch}${news === '' ? '' : `: ${news}`}`);
    },
    onLeaseChanged: (held, isReleased) => {
      if (isReleased) return log.info({}, 'this node has released its lease');
      const what = held
        ? 'this node may act as a primary: its lease was granted'
        : 'this node may not act as a primary: it has no lease any more';
      if (held) log.info({}, what);
      else log.warn({}, what);
      note(held ? 'lease-held' : 'lease-lost', what);
    },
    onMinorityModeChanged: (isOn) => {
      const what = isOn
        ? 'minority mode is on: this node takes no writes itself until the mode is turned off'
        : 'minority mode is off: this node may act as a primary again';
      log.warn({}, what);
      note(isOn ? 'minority-mode-on' : 'minority-mode-off', what);
    },
    onLagChanged: ({ peer, entries, seconds }, isHigh) => {
      if (isHigh) log.warn({ peer, entries, seconds }, 'a replica has fallen behind');
      else log.info({ peer, entries, seconds }, 'a replica has caught up');
      note(
        isHigh ? 'replica-lagging' : 'replica-caught-up',
        `${peer} is ${entries} entries and ${seconds.toFixed(1)} s behind`,
      );
    },
  };
}
