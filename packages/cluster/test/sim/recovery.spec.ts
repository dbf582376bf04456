import { expect, test } from 'vitest';
import { RecoveryReports } from './recovery-reports.js';
import { keys, RecoveryWorld } from './recovery-world.js';

/** Two of three nodes are back with empty disks, which are slow. */
async function withEmptyDisks() {
  const world = await RecoveryWorld.formed(1, 3, { preset: 'fast', policies: { partitions: 2 } });
  const [a, ...others] = world.nodes;
  a.restart();
  for (const node of others) node.restart('empty');
  await world.run(4_000);
  for (const node of others) node.hangDisk(3_000);
  return { world, a };
}

test('one call begins one era, however slowly the others enter it', async () => {
  const { world, a } = await withEmptyDisks();
  const reports = new RecoveryReports();
  reports.listenTo(a);
  await world.recover(a);
  expect(reports.logged).toMatchObject([{ survivors: ['n1', 'n2', 'n3'] }]);
});

test('a call gives up no node that fails meanwhile, and the next one reports the losses of both, once', async () => {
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

test('a voter that has come back from an older disk recovers with the one that has shown its loss', async () => {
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
