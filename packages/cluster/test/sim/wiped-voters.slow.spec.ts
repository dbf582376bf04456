import { expect, test } from 'vitest';
import { RecoveryWorld } from './recovery-world.js';
import { stopRefounded } from './second-cluster.js';

test('founders that have all lost their disks are reported as a second cluster, and the first can be recovered', async () => {
  const world = await RecoveryWorld.formed(1, 2);
  const [founders, survivor] = [[...world.nodes], world.addNode()];
  await world.expectWorking(world.nodes);
  await world.run(2_000);
  const first = survivor.node.driver.recovery.clusterId();
  world.partition(founders, [survivor]);
  for (const node of founders) node.restart('empty');
  await world.run(1_000);
  await world.run(60_000, () => founders.every(({ isReady }) => isReady));
  world.heal();
  expect(await stopRefounded(world, founders, first)).toBe(true);
  await world.recover(survivor);
  await world.expectWorking([survivor]);
});

test('a voter that loses its disk after a leave has left two nodes is reported, and a recovery keeps every write', async () => {
  const world = await RecoveryWorld.formed(1, 3);
  const [a, b, c] = world.nodes;
  await world.settle(c.within((node) => node.leave({ permanent: true })));
  c.kill();
  const [lost] = world.voters;
  const survivor = lost === a ? b : a;
  lost.restart('empty');
  expect(await world.run(60_000, () => survivor.node.lostMajority !== undefined, 200)).toBe(true);
  await world.recover(survivor);
  await world.expectWorking([a, b]);
});
