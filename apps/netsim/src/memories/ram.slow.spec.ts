/** Nodes whose data outgrows their RAM. */
import type { EngramError, MemoryId, SpaceId } from '@engram/kernel';
import type { MemoryOperations } from '@engram/engine/internal/node';
import { expect, test } from 'vitest';
import { MemoryCluster } from './cluster.js';
import type { Machine } from './machine.js';
import { SimulatedRam } from './simulated-ram.js';

const MiB = 2 ** 20;
const embedding = new Float32Array(2_048).fill(1);
/** The vectors of a space take 256 KiB. */
const perSpace = 32;
const spaceOf = (n: number): SpaceId => `space-${n}` as SpaceId;
const ids = Array.from({ length: perSpace }, (_, n) => `m${n}` as MemoryId);

async function clusterWith(limits: readonly number[]): Promise<MemoryCluster> {
  const cluster = new MemoryCluster({ seed: 'ram', nodes: 3, partitions: 1 });
  for (const [at, machine] of cluster.machines.entries()) restartWith(machine, limits[at]!);
  expect(await cluster.run(60_000, () => cluster.isReady)).toBe(true);
  return cluster;
}

function restartWith(machine: Machine, limitBytes: number): void {
  machine.ram ??= new SimulatedRam(limitBytes);
  machine.ram.limitBytes = limitBytes;
  machine.restart();
}

/** The result, or the code of the error. */
async function ask<Result>(
  cluster: MemoryCluster,
  call: (operations: MemoryOperations) => Result | Promise<Result>,
): Promise<Result | string> {
  let answer: Result | string = 'no answer';
  const done = (value: Result | string): void => void (answer = value);
  void cluster.running[0]?.request(5_000, call).then(done, (error: EngramError) => done(error.code));
  await cluster.run(10_000, () => answer !== 'no answer', 20);
  return answer;
}

const fill = (cluster: MemoryCluster, n: number): Promise<string> =>
  ask(cluster, async (operations) => {
    const drafts = ids.map((id) => ({ space: spaceOf(n), id, content: 'a note', tags: [], embedding }));
    const results = await operations.storeBatch(drafts, { ack: 'all' });
    return results.find((result) => result.outcome === 'refused')?.error.code ?? 'stored';
  });

const forget = (cluster: MemoryCluster, n: number): Promise<string> =>
  ask(cluster, (operations) =>
    Promise.all(ids.map((id) => operations.forget(spaceOf(n), id, {}))).then(() => 'forgotten'),
  );

const recall = (cluster: MemoryCluster, n: number): Promise<number | string> =>
  ask(
    cluster,
    async (operations) =>
      (await operations.recall({ spaces: [spaceOf(n)], cue: { embedding }, limit: 3 })).memories.length,
  );

const statusOf = ({ process }: Machine) => process?.node?.ram?.status();
const killsOf = ({ machines }: MemoryCluster): number => machines.reduce((sum, { ram }) => sum + ram!.kills, 0);

test('nodes warn, then refuse stores, restart, and take stores after forgetting although their usage stays', async () => {
  const cluster = await clusterWith([8 * MiB, 8 * MiB, 8 * MiB]);
  const seen = new Set<string>();
  let spaces = 0;
  for (; spaces < 40 && (await fill(cluster, spaces)) === 'stored'; spaces++)
    seen.add(cluster.running[0]?.node!.engine.warnings.byName().get('ram')?.split(':')[0] ?? 'no warning');

  expect([killsOf(cluster), ...seen]).toEqual([0, 'no warning', 'RAM is running low', 'RAM is full']);
  for (const machine of cluster.machines) {
    machine.ram!.keepsFreed = true;
    machine.restart();
  }
  expect(await cluster.run(60_000, () => cluster.isReady)).toBe(true);
  expect(cluster.running.map((process) => [process.node!.engine.health().status, process.saysReady()])).toEqual(
    Array.from({ length: 3 }, () => ['degraded', true]),
  );
  expect([await fill(cluster, spaces), await recall(cluster, 0)]).toEqual(['capacity_exhausted', 3]);
  expect(await ask(cluster, (operations) => operations.setSpacePolicy(spaceOf(99), {}))).toBe('capacity_exhausted');

  for (const n of [0, 1, 2]) expect(await forget(cluster, n)).toBe('forgotten');
  await cluster.run(1_000);
  expect([await fill(cluster, spaces), killsOf(cluster)]).toEqual(['stored', 0]);
});

test('a follower with less RAM than its primary keeps its copy, and recalls go to the others while it leads', async () => {
  const cluster = await clusterWith([64 * MiB, 64 * MiB, 64 * MiB]);
  const follower = cluster.machines.find(({ id }) => id !== cluster.map!.table[0]!.primary)!;
  restartWith(follower, 4 * MiB);
  await cluster.run(5_000);
  for (let n = 0; n < 20; n++) expect(await fill(cluster, n)).toBe('stored');

  await cluster.run(1_000);
  expect([killsOf(cluster), follower.process!.node!.engine.status().memories]).toEqual([0, 20 * perSpace]);
  expect(statusOf(follower)!.unindexed).toBeGreaterThan(0);

  const primary = cluster.machines.find(({ id }) => id === cluster.map!.table[0]!.primary)!;
  restartWith(primary, 4 * MiB);
  await cluster.run(60_000, () => cluster.isReady);
  expect(
    statusOf(cluster.machines.find(({ id }) => id === cluster.map!.table[0]!.primary)!)!.unindexed,
  ).toBeGreaterThan(0);
  for (let n = 0; n < 20; n++) expect(await recall(cluster, n)).toBe(3);
});

test('nodes that are over their limit start, list and forget, and then recall again', async () => {
  const cluster = await clusterWith([64 * MiB, 64 * MiB, 64 * MiB]);
  for (let n = 0; n < 20; n++) await fill(cluster, n);
  for (const machine of cluster.machines) restartWith(machine, 4 * MiB);
  expect(await cluster.run(60_000, () => cluster.isReady)).toBe(true);

  const recalled = [];
  for (let n = 0; n < 20; n++) recalled.push(await recall(cluster, n));
  expect(new Set(recalled)).toEqual(new Set([3, 'capacity_exhausted']));
  const lacking = recalled.indexOf('capacity_exhausted');
  expect(await ask(cluster, (operations) => operations.list(spaceOf(lacking), { limit: 100 }))).toMatchObject({
    memories: { length: perSpace },
  });

  for (let n = 0; n < 20; n++) if (n !== lacking && n % 3 !== 0) expect(await forget(cluster, n)).toBe('forgotten');
  expect(await cluster.run(30_000, () => cluster.machines.every((machine) => statusOf(machine)?.level === 'ok'))).toBe(
    true,
  );
  expect([await recall(cluster, lacking), await fill(cluster, 20), killsOf(cluster)]).toEqual([3, 'stored', 0]);
});

test('a space whose index does not fit refuses its stores, the account says so, and other spaces take theirs', async () => {
  const cluster = await clusterWith([64 * MiB, 64 * MiB, 64 * MiB]);
  const store = (n: number) =>
    ask(cluster, async (operations) => {
      await operations.store({ space: spaceOf(n), content: 'another note', tags: [] });
      return 'stored';
    });
  expect([await fill(cluster, 0), await store(1)]).toEqual(['stored', 'stored']);
  // Each node takes a reading once a second.
  await cluster.run(2_000);
  for (const machine of cluster.machines) machine.ram!.limitBytes = statusOf(machine)!.readings[0]!.usedBytes / 0.95;
  await cluster.run(10_000);

  expect(cluster.machines.map(statusOf)).toMatchObject(Array(3).fill({ level: 'low', unindexed: 1 }));
  expect([await store(0), await store(1), await store(2)]).toEqual(['capacity_exhausted', 'stored', 'stored']);
  const { limits } = await ask(cluster, () => cluster.running[0]!.node!.accountant.account());
  expect(limits).toMatchObject([{ writes: 'refused', recalls: 'refused', spaces: 1 }]);
});
