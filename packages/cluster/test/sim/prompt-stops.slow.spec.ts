/** A stop must not wait for nodes that will never respond. */
import { expect, test } from 'vitest';
import { insides, RecoveryWorld } from './recovery-world.js';

async function durationOf(world: RecoveryWorld, work: Promise<unknown>): Promise<number> {
  const { nowMs } = world;
  await world.settle(work);
  return world.nowMs - nowMs;
}

test('a node closes at once while it calls nodes that have vanished', async () => {
  const world = await RecoveryWorld.formed(1, 3);
  const [a, ...others] = world.nodes;
  world.partition([a], others);
  const isCalling = () => a.node.driver.links.stats().control.some(({ state }) => state === 'connecting');
  expect(await world.run(60_000, isCalling)).toBe(true);
  expect(
    await durationOf(
      world,
      a.within(({ driver }) => driver.links.close()),
    ),
  ).toBeLessThan(100);
});

test('the last proven node waits only briefly for vanished newcomers to confirm its leave', async () => {
  const world = await RecoveryWorld.formed(1, 1, { preset: 'lan' }, 60_000);
  const [a] = world.nodes;
  const job = world.addNode();
  await world.run(10_000, () => job.isReady);
  const node = insides.get(a.node);
  // The job runs until the leave is decided, and says nothing from then on.
  const left = [a, job].map((each) =>
    each.within((handle) =>
      insides.get(handle).awaitTurnToLeave({ permanent: false, forgets: true, timeoutMs: 30_000 }),
    ),
  );
  await world.settle(Promise.all(left));
  expect(node.driver.core.leaves.outcome).toEqual({ kind: 'free' });
  world.partition([a], [job]);
  expect(
    await durationOf(
      world,
      a.within(() => node.handOver()),
    ),
  ).toBeLessThan(3_100);
});
