import { missedEpochsMax } from '../../../src/core/recovery-plan.js';
import type { Fault } from './plan.js';
import type { Trial } from './trial.js';
import { recoverFrom } from './world.js';

/**
 * One replica outlives all other disks, mostly in the middle of a snapshot, so that its store is ahead of its log. It recovers the
 * cluster and fills new replicas from that log. Then it loses its disk too, which must cost nothing.
 */
export async function loseMajorityAndPrimary(
  trial: Trial,
  { isMidSnapshot, primaryLastsMs }: Extract<Fault, { kind: 'lost majority and primary' }>,
): Promise<void> {
  const { cluster, random, history } = trial;
  const primary = cluster.primaryOf('')!;
  const survivor = random.pick(cluster.nodes.filter((each) => each !== primary && each.node!.replica('').isReplica));
  const others = cluster.nodes.filter((each) => each !== survivor);
  await cluster.run(random.below(500));
  survivor.kill();
  const written = primary.within(async (node) => {
    for (let round = 0; round < 30; round++) await node.store().set('', 'x'.repeat(2_000), { timeoutMs: 30_000 });
  });
  await cluster.settle(written);
  await cluster.run(1_500);
  survivor.restart();
  await cluster.run(5_000, () => (survivor.node?.metrics().store.bytes ?? 0) > 2_000, 0.25);
  if (!isMidSnapshot) await cluster.run(random.below(100));
  for (const each of others) each.kill('power');
  await cluster.run(100);
  trial.giveUpWrites();
  for (const each of others) each.restart('empty');
  survivor.within(recoverFrom).catch(() => undefined);
  const isRefilled = (): boolean =>
    survivor.node?.driver
      .map()
      ?.table.every(({ epoch, followers }) => epoch > missedEpochsMax && followers.length > 1) === true;
  if (!(await cluster.run(120_000, isRefilled))) throw new Error('the cluster did not recover');
  const key = history.newKey();
  survivor.within((handle) => history.write(handle.store(), 'set', key, 10_000)).catch(() => undefined);
  await cluster.run(primaryLastsMs);
  survivor.restart('empty');
  await cluster.run(4_000);
}
