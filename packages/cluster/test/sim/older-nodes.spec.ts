import { expect, test } from 'vitest';
import { insides, RecoveryWorld } from './recovery-world.js';

test('a voter that returns with an older release loses its connections and partitions, until it is upgraded @slow', async () => {
  const world = await RecoveryWorld.formed(1, 3);
  const [old, ...others] = world.nodes;
  await world.restartAs(old, '4');
  await world.run(10_000);
  await world.expectWorking(others);
  for (const { node } of others) {
    const { membership, driver } = insides.get(node);
    expect(membership.refusal).toMatch(/^n1 runs 0.8.0 or earlier.*upgrade to 0.9.0 first, or stop all nodes/);
    expect(driver.links.stats().streams.map(({ peer }) => peer)).not.toContain(old.id);
    expect(driver.map().table.map(({ primary }) => primary)).not.toContain(old.id);
  }
  expect(old.isReady).toBe(false);

  await world.restartAs(old, undefined);
  await world.expectWorking(world.nodes);
  for (const { node } of others) expect(insides.get(node).membership.refusal).toBeUndefined();
});
