import { instant, plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { mapOf, placed } from '../../../test/maps.js';
import { simulateCluster } from '../../testing/simulate-cluster.js';
import type { ClusterDriver } from '../cluster-driver.js';
import { Backlog, missingAt } from './backlog.js';

/** The replicas that hold the node back, at reports that are 40 seconds apart. */
function heldBy(...reports: (number | undefined)[][]) {
  const backlog = new Backlog();
  return reports.map((counts, at) => backlog.status(() => counts, plusMs(instant(0), at * 40_000))?.replicas ?? 0);
}

test('a backlog holds a node back while it shrinks, and later lag does not', () => {
  expect(heldBy([undefined, 0], [5_000, 900], [4_000, 0], [2_000, 0], [9, 0], [5_000, 0])).toEqual([0, 2, 1, 1, 0, 0]);
});

test('a backlog that does not shrink holds no rollout back for good', () => {
  expect(heldBy([5_000], [5_000], [6_000], [2_000])).toEqual([1, 1, 0, 0]);
});

test('a node that returns with its disk reports what it has missed until it has it @slow', async () => {
  const stateMachine = () => ({ apply() {}, snapshot: () => [], merge() {} });
  const cluster = await simulateCluster({ seed: 1, stateMachine, node: { policies: { partitions: 1 } } });
  const primary = cluster.primaryOf('key')!;
  const follower = cluster.nodes.find((node) => node !== primary)!;
  follower.kill();
  await cluster.settle(Promise.all(Array.from({ length: 3_000 }, () => primary.append('key', new Uint8Array(3_000)))));
  follower.diskSyncMs = 200;
  follower.restart();
  const driver = () => (follower.node as { driver?: ClusterDriver } | undefined)?.driver;
  expect(await cluster.run(30_000, () => driver()?.filling?.isRestoring === true)).toBe(true);
  expect(await cluster.run(30_000, () => driver()!.filling === undefined)).toBe(true);
  expect(driver()!.missingEntries(0)).toBeLessThan(1_000);
});

test('a node misses entries only where it follows, and knows how many once it has heard the primary', () => {
  const map = mapOf([...'ab'], [placed('b', ['a']), ...Array(3).fill(placed('a', ['b']))]);
  const statuses = [{}, {}, ...[2, 9].map((seq) => ({ heardAt: 0, primarySeq: 7, position: { seq } }))];
  expect(missingAt({ partition: (at) => statuses[at] }, map, 'b')).toEqual([undefined, 5, 0]);
});
