import { EarlyShipping } from '../../src/core/log/early-shipping.js';
import { ReplicaSet, type ReplicaReport } from '../../src/core/log/replica-set.js';
import { LogStorage } from '../../src/node/log/log-storage.js';
import { ShippingDriver } from '../../src/node/log/shipping-driver.js';

function replace(type: { prototype: object }, members: object): () => void {
  const right = Object.getOwnPropertyDescriptors(type.prototype);
  Object.defineProperties(type.prototype, Object.getOwnPropertyDescriptors(members));
  return () => void Object.defineProperties(type.prototype, right);
}

function atStart(change: (storage: LogStorage) => unknown): () => void {
  const { open } = LogStorage;
  LogStorage.open = (...args) => open(...args).then((storage) => (change(storage), storage));
  return () => void (LogStorage.open = open);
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
  'continues-epoch': () => atStart((storage) => (storage.earlyEpoch = undefined)),
  'follower-commits': () => atStart((storage) => (storage.replica.mayBeAhead = false)),
  'denies-sent-entries': () => {
    const { handle } = EarlyShipping.prototype;
    const refused = { kind: 'refused', refusal: { reason: 'log' } };
    return replace(EarlyShipping, {
      handle(this: EarlyShipping, ...args: Parameters<typeof handle>) {
        return handle
          .apply(this, args)
          .map((one) => (one.kind === 'refused-after-sending' ? { ...one, ...refused } : one));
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
