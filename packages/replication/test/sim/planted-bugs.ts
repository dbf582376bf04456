import { LogShipping } from '../../src/core/log/log-shipping.js';
import { ReplicaSet, type ReplicaReport } from '../../src/core/log/replica-set.js';
import { Follower } from '../../src/core/shipping/follower.js';
import { PartitionReplica } from '../../src/core/shipping/partition-replica.js';
import { LogStorage } from '../../src/node/log/log-storage.js';
import { ShippingDriver } from '../../src/node/log/shipping-driver.js';

function replace(type: { prototype: object }, members: object): () => void {
  const right = Object.getOwnPropertyDescriptors(type.prototype);
  Object.defineProperties(type.prototype, Object.getOwnPropertyDescriptors(members));
  return () => void Object.defineProperties(type.prototype, right);
}

/** Each plants a bug that the trial must find, and returns the function that removes it. */
export const plantedBugs: Readonly<Record<string, () => () => void>> = {
  'reads-uncommitted': () =>
    replace(LogStorage, {
      get committed(): number {
        return (this as LogStorage).replica.durable;
      },
    }),
  'reads-diverged': () =>
    replace(LogStorage, {
      async readCommitted(this: LogStorage, seq: number) {
        const entries = (await this.read(this.first.lsn, Infinity)).entries.map(({ entry }) => entry);
        return [entries.find((entry) => entry.seq === seq)!];
      },
    }),
  'promotes-behind': () => replace(ReplicaSet, { mostAdvanced: (candidate: ReplicaReport) => candidate }),
  'minority-elects': () => replace(ReplicaSet, { canElect: () => true }),
  'empty-disk-votes': () =>
    replace(ReplicaSet, {
      canElect(this: ReplicaSet, reports: ReplicaReport[]) {
        return 2 * reports.length > this.ids.length;
      },
    }),
  'continues-epoch': () => {
    const { record } = PartitionReplica.prototype;
    return replace(PartitionReplica, {
      record(this: PartitionReplica) {
        return { ...record.call(this), promised: this.promisedEpoch };
      },
    });
  },
  'follower-commits': () => {
    const { entries } = Follower.prototype;
    return replace(Follower, {
      entries(this: Follower, ...[peer, stream, groups, now]: Parameters<typeof entries>) {
        const asDurable = groups.map(({ durable: _, ...group }) => group);
        entries.call(this, peer, stream, asDurable, now);
      },
    });
  },
  'denies-sent-entries': () => {
    const { handle } = LogShipping.prototype;
    const refused = { kind: 'refused', refusal: { reason: 'log' } };
    return replace(LogShipping, {
      handle(this: LogShipping, ...args: Parameters<typeof handle>) {
        return handle
          .apply(this, args)
          .map((one) => (one.kind === 'indeterminate' && one.reason === 'log-failed' ? { ...one, ...refused } : one));
      },
    });
  },
  'no-fence': () =>
    replace(ShippingDriver, {
      async fence(this: ShippingDriver) {
        return this.report();
      },
    }),
};
