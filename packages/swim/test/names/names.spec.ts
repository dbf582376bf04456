import { expect, test } from 'vitest';
import { checkMove, namesTrial } from './names-trial.js';
import type { DnsFault } from './simulated-dns.js';
import { SimulatedPods, type PodsOptions } from './simulated-pods.js';

function started(options: PodsOptions, fault?: DnsFault): SimulatedPods {
  const pods = new SimulatedPods(1, options);
  pods.dns.fault = fault;
  for (const pod of pods.all) pods.replace(pod);
  return pods;
}
const sizes = (pods: SimulatedPods) => pods.all.map(({ process }) => process!.node!.members.reachable.length);

test.each([
  ['service name', 'only-asker'],
  ['service name', 'absent'],
  ['service name', 'silent'],
  ['function', 'absent'],
] as const)('pods start alone while their %s is %s, and merge once it is right', async (seeds, fault) => {
  const pods = started({ pods: 3, seeds }, fault);
  await pods.run(60_000);
  expect([sizes(pods), pods.all[0]!.process!.joined]).toEqual([[1, 1, 1], 'resolved']);
  pods.dns.fault = undefined;
  expect(await pods.run(30_000, () => pods.isOneCluster())).toBe(true);
});

test('pairs behind a balanced address merge', async () => {
  const pods = started({ pods: 4, seeds: 'balanced address' });
  pods.backendsOf = (caller) => [pods.all[pods.all.indexOf(caller) ^ 1]!];
  await pods.run(60_000);
  expect(sizes(pods)).toEqual([2, 2, 2, 2]);
  pods.backendsOf = () => pods.all;
  expect(await pods.run(30_000, () => pods.isOneCluster())).toBe(true);
});

test('a named member with a new address is reachable within a second of its join @slow', async () => {
  const pods = started({ pods: 8, seeds: 'service name', advertisesName: true, isStateful: true });
  await pods.run(10_000);
  await expect(checkMove(pods, pods.all[2]!)).resolves.toBeUndefined();
});

test('each member of a small cluster knows a newcomer without waiting for gossip', async () => {
  const pods = started({ pods: 8, seeds: 'pod names' });
  await pods.run(10_000);
  pods.replace(pods.all[7]!);
  expect(await pods.run(50, () => pods.isOneCluster())).toBe(true);
});

test('named members stay one cluster through an outage of DNS @slow', async () => {
  const pods = started({ pods: 4, seeds: 'service name', advertisesName: true });
  await pods.run(3_000);
  pods.dns.fault = 'silent';
  expect(await pods.run(90_000, () => !pods.isOneCluster())).toBe(false);
});

test('a pod with a data directory returns during an outage of DNS', async () => {
  const pods = started({ pods: 3, seeds: 'service name', isStateful: true });
  await pods.run(5_000);
  pods.dns.fault = 'silent';
  await expect(checkMove(pods, pods.all[0]!)).resolves.toBeUndefined();
});

test.each([1, 2, 3, 4])('pods become one cluster after random faults of DNS (seed %i) @slow', async (seed) => {
  expect(await namesTrial(seed)).toBeLessThan(30_000);
});
