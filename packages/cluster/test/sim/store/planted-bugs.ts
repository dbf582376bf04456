import { EngramError } from '@engram/kernel';
import { NameUsage } from '../../../src/core/store/name-usage.js';
import { Receipts } from '../../../src/core/store/receipts.js';
import { StoreReplica, type Batch } from '../../../src/core/store/store-replica.js';
import { ClusterDriver } from '../../../src/node/cluster-driver.js';
import { ForkRepair } from '../../../src/node/store/fork-repair.js';
import { StoreCaller } from '../../../src/node/store/store-caller.js';
import { Leases } from '../../../src/open/client/leases.js';
import { Client } from '../../../src/open/client/client.js';
import { allOf, patched } from '../../../src/testing/patched.js';

/** Each breaks one rule of the store, and returns the function that mends it. */
export const storeBugs: Readonly<Record<string, () => () => void>> = {
  'a repeated call runs again': () => patched(Receipts.prototype, 'once', () => (_call, _now, run) => run()),
  'a new primary ignores open batches': () => patched(StoreReplica.prototype, 'openBranch', () => () => []),
  'a read trusts its primary': () => patched(ClusterDriver.prototype, 'checkEpoch', () => async () => true),
  'a batch runs on arrival': () => {
    const { accept, commit } = StoreReplica.prototype;
    const results = new WeakMap<StoreReplica, ReturnType<typeof commit>>();
    function runAtOnce(this: StoreReplica, batch: Batch): void {
      const { head } = this.image;
      const id = { epoch: Math.max(head.epoch, batch.epoch), number: Math.max(head.number + 1, batch.number) };
      accept.call(this, { ...batch, ...id, parent: head });
      const ran = commit.call(this, id);
      if (id.epoch === batch.epoch) results.set(this, ran);
    }
    return allOf(
      // The repair of forks would hide this bug.
      admitForks(),
      patched(ForkRepair.prototype, 'catchUp', () => async () => undefined),
      patched(ForkRepair.prototype, 'repair', () => async () => undefined),
      patched(StoreReplica.prototype, 'accept', () => runAtOnce),
      patched(
        StoreReplica.prototype,
        'commit',
        () =>
          function (this: StoreReplica) {
            return results.get(this);
          },
      ),
    );
  },
};

/** Shows only after the loss of a majority. */
export const admitForks = (): (() => void) => patched(ForkRepair.prototype, 'prepareFor', () => () => undefined);

export const ignoreLeases = (): (() => void) => patched(Leases.prototype, 'has', () => () => true);

export const refuseLocks = (): (() => void) =>
  patched(Client.prototype, 'lock', () => () => Promise.reject(new EngramError('unavailable', 'No lock is granted.')));

export const releaseAtOnce = (): (() => void) =>
  patched(
    StoreCaller.prototype,
    'hold',
    (hold) =>
      function (this: StoreCaller, partition, key, work) {
        return hold.call(this, partition, key, (call, release) => (release(), work(call, release))) as never;
      },
  );

export const evictAnything = (): (() => void) =>
  patched(
    NameUsage.prototype,
    'add',
    (add) =>
      function (this: NameUsage, key, bytes) {
        add.call(this, key, bytes, true);
      },
  );
