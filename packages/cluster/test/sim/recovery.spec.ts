import { expect, test } from 'vitest';
import { RecoveryReports } from './recovery-reports.js';
import { keys, RecoveryWorld } from './recovery-world.js';

/** Two of three nodes are back with empty disks, which are slow. */
async function withEmptyDisks(partitions = 2) {
  const world = await RecoveryWorld.formed(1, 3, { preset: 'fast', policies: { partitions } });
  const [a, ...others] = world.nodes;
  a.restart();
  for (const node of others) node.restart('empty');
  await world.run(4_000);
  for (const node of others) node.hangDisk(3_000);
  return { world, a };
}

test('one call begins one era, however slowly the others enter it @slow', async () => {
  const { world, a } = await withEmptyDisks(1);
  const reports = new RecoveryReports();
  reports.listenTo(a);
  await world.recover(a);
  expect(reports.logged).toMatchObject([{ survivors: ['n1', 'n2', 'n3'] }]);
});

test('a call gives up no node that fails meanwhile, and the next one reports the losses of both, once @slow', async () => {
  const { world, a } = await withEmptyDisks();
  const others = world.nodes.slice(1);
  const first = a.within((node) => node.recover()).catch((error) => error);
  await world.run(10_000, () => a.node.driver.core.vote.state.changeId === 'recovered');
  for (const node of others) node.kill();
  expect((await world.settle(first)).message).toBe('n2, n3 failed during the recovery.');
  for (const node of others) node.restart();
  await world.run(4_000);
  expect((await world.recover(a)).stateOf(keys[0])).toBe('behind');
  expect((await world.recover(a)).isNeeded).toBe(false);
});

test('a voter that has come back from an older disk recovers with the one that has shown its loss @slow', async () => {
  const world = await RecoveryWorld.formed(1, 3, { preset: 'fast', policies: { partitions: 1 } });
  const older = world.primaryOf(keys[0]);
  const [sound, lost] = world.nodes.filter((node) => node !== older);
  const restore = older.copyDisk();
  await world.settle(world.write(older, keys[0]));
  await world.run(100);
  restore();
  lost.kill();
  for (const node of [older, sound]) node.restart();
  await world.run(8_000);
  expect(await world.recover(sound, { timeoutMs: 20_000 })).toMatchObject({ lostNodes: [lost.id], values: 'behind' });
  await world.expectWorking();
});

/** The third node is no seed. */
async function grownToThree() {
  const world = await RecoveryWorld.formed(1, 2, { preset: 'fast', policies: { partitions: 1 } });
  world.addNode();
  await world.expectWorking(world.nodes);
  await world.run(1_000);
  return world;
}

test('lost nodes that restart together acknowledge nothing, even if they had replaced the recovered one @slow', async () => {
  const world = await grownToThree();
  const survivor = world.nodes[2];
  survivor.kill();
  const lost = [...world.nodes.slice(0, 2), world.addNode()];
  expect(await world.run(30_000, () => !lost[0].node.driver.map().roster.some(({ id }) => id === 'n3'))).toBe(true);
  for (const node of lost) node.kill();
  survivor.restart();
  await world.run(7_000);
  await world.recover(survivor);
  for (const node of lost) node.restart();
  survivor.pause(1_000);
  await world.run(1);
  expect(await world.run(900, () => lost.every(({ node }) => node))).toBe(true);
  const calls = lost.flatMap((node) => [
    world.write(node, keys[0]),
    world.takeToken(node),
    node.within((handle) => handle.value('flag').change(() => true)),
  ]);
  for (const outcome of await world.settle(Promise.allSettled(calls))) expect(outcome).toHaveProperty('reason.code');
  expect(world.running.map(({ id }) => id)).toEqual([survivor.id]);
});

test('a node that still waits for its lost seeds is not given up @slow', async () => {
  const world = await grownToThree();
  const [lost, starting, caller] = world.nodes;
  for (const node of [lost, starting]) node.kill('power');
  await world.run(7_000);
  starting.restart();
  await world.run(500);
  expect(starting.node === undefined).toBe(true);
  expect((await world.recover(caller)).survivors).toEqual([starting.id, caller.id]);
});

test('a restarted primary whose followers were wiped waits for a recovery, which reports the doubt @slow', async () => {
  const world = await RecoveryWorld.formed(1, 5, { preset: 'fast', policies: { partitions: 1 } });
  const primary = world.primaryOf(keys[0]);
  const followers = world.nodes.filter((each) => each !== primary && each.node.replica(keys[0]).isReplica);
  await world.run(1_000);
  primary.restart();
  for (const node of followers) node.restart('empty');
  await world.run(12_000);
  expect(primary.node.lostMajority).toMatchObject({ voters: false, partitions: [0] });
  expect((await world.recover(primary)).stateOf(keys[0])).toBe('behind');
  await world.expectWorking();
});
