import { expect, test } from 'vitest';
import { pageView, PageViews } from '../../test/page-views.js';
import { simulateCluster, type SimulatedCluster, type SimulatedEvent } from './simulate-cluster.js';

const simulated = (seed: number) => simulateCluster({ seed, stateMachine: () => new PageViews() });
const viewsOf = (cluster: SimulatedCluster<PageViews>, page = '/home') =>
  cluster.nodes.map(({ state }) => state.of(page));

test('another node takes over from a killed primary, and nothing acknowledged is lost', async () => {
  const cluster = await simulated(1);
  const primary = cluster.primaryOf('/home')!;
  await cluster.settle(primary.append('/home', pageView('/home', 'w', 5)));
  primary.kill('power');
  const others = cluster.nodes.filter((node) => node !== primary);
  await cluster.settle(others[0]!.append('/home', pageView('/home', 'x', 2)));
  expect(cluster.primaryOf('/home')).not.toBe(primary);
  primary.restart();
  expect(await cluster.run(30_000, () => viewsOf(cluster).every((views) => views === 7))).toBe(true);
});

test('the same seed gives the same run', async () => {
  const run = async (): Promise<string> => {
    const cluster = await simulated(2);
    await cluster.settle(cluster.nodes[1]!.append('/home', pageView('/home', 'w', 1)));
    cluster.nodes[0]!.kill();
    await cluster.run(5_000);
    return cluster.hash();
  };
  const first = await run();
  expect(await run()).toBe(first);
});

test('the minority of a split network takes no writes, and catches up when it is healed', async () => {
  const cluster = await simulated(3);
  const primary = cluster.primaryOf('/home')!;
  const others = cluster.nodes.filter((node) => node !== primary);
  cluster.partition([primary], others);
  await cluster.settle(others[0]!.append('/home', pageView('/home', 'w', 3)));
  await expect(
    cluster.settle(primary.append('/home', pageView('/home', 'x', 9), { timeoutMs: 1_000 })),
  ).rejects.toMatchObject({ retryable: true });
  cluster.heal();
  await cluster.settle(primary.append('/home', pageView('/home', 'x', 9)));
  expect(await cluster.run(30_000, () => viewsOf(cluster).every((views) => views === 12))).toBe(true);
});

test('a node with an empty disk receives the state again, and keeps it over a restart', async () => {
  const cluster = await simulated(4);
  const [first, , third] = cluster.nodes;
  const pages = Array.from({ length: 30 }, (_, index) => `/${index}`);
  for (const page of pages) await cluster.settle(first!.append(page, pageView(page, 'w', 1), { ack: 'all' }));
  third!.restart('empty');
  const hasAll = (): boolean => pages.every((page) => third!.state.of(page) === 1);
  expect(await cluster.run(60_000, hasAll)).toBe(true);
  await cluster.run(10_000);
  third!.kill('power');
  third!.restart();
  expect(await cluster.run(10_000, hasAll)).toBe(true);
});

test('a node that is added later joins, and receives the state', async () => {
  const cluster = await simulated(6);
  await cluster.settle(cluster.nodes[0]!.append('/home', pageView('/home', 'w', 4)));
  const added = cluster.addNode();
  expect(cluster.nodes).toContain(added);
  await cluster.settle(added.append('/home', pageView('/home', 'x', 1)).catch(() => undefined));
  expect(await cluster.run(30_000, () => added.node?.waitsFor === undefined && added.node !== undefined)).toBe(true);
  await cluster.settle(added.append('/home', pageView('/home', 'x', 1)));
  expect(cluster.primaryOf('/home')?.state.of('/home')).toBe(5);
});

test('writes continue on corrupt links and with wrong clocks', async () => {
  const cluster = await simulated(7);
  cluster.disturb({ corrupt: 0.2, loss: 0.1 });
  cluster.nodes[1]!.skew(3_600_000);
  cluster.nodes[2]!.skew(-3_600_000);
  for (let total = 1; total <= 20; total++)
    await cluster.settle(cluster.nodes[total % 3]!.append('/home', pageView('/home', 'w', total)));
  cluster.heal();
  expect(await cluster.run(30_000, () => viewsOf(cluster).every((views) => views === 20))).toBe(true);
});

test('another node takes over when a disk fails, and the node works again with a new disk', async () => {
  const cluster = await simulated(8);
  const primary = cluster.primaryOf('/home')!;
  const other = cluster.nodes.find((node) => node !== primary)!;
  primary.diskFails = true;
  // The node is alive and has only given up its lease, so the others wait longer than for a dead one.
  await cluster.settle(other.append('/home', pageView('/home', 'w', 6), { timeoutMs: 30_000 }));
  expect(cluster.primaryOf('/home')).not.toBe(primary);
  primary.restart('empty');
  expect(await cluster.run(60_000, () => viewsOf(cluster).every((views) => views === 6))).toBe(true);
});

test('what waits for a killed node is reported instead of hanging', async () => {
  const cluster = await simulated(5);
  const [first] = cluster.nodes;
  const appended = first!.append('/home', pageView('/home', 'w', 1));
  first!.kill();
  await expect(cluster.settle(appended, 1_000)).rejects.toThrow(/not settled/);
});

test('an observer hears of every node over its restarts, and a node that is added joins', async () => {
  const events: SimulatedEvent[] = [];
  const cluster = await simulateCluster({
    seed: 6,
    stateMachine: () => new PageViews(),
    onEvent: (event) => events.push(event),
  });
  const [first, second] = cluster.nodes;
  first!.kill();
  expect(await cluster.run(30_000, () => cluster.primaryOf('/home') !== undefined)).toBe(true);
  await cluster.run(10_000);
  first!.restart();
  const fourth = cluster.addNode();
  await cluster.run(10_000, () => fourth.node !== undefined && fourth.node.waitsFor === undefined);
  await cluster.settle(fourth.append('/home', pageView('/home', 'w', 1)));
  await cluster.run(5_000);
  const of = (node: string) => events.filter((event) => event.node === node).map(({ kind }) => kind);
  expect(of('n1').filter((kind) => ['boot', 'ready', 'death'].includes(kind))).toEqual([
    'boot',
    'ready',
    'death',
    'boot',
    'ready',
  ]);
  expect(of('n4')).toContain('ready');
  expect(events).toContainEqual(
    expect.objectContaining({ node: second!.id, kind: 'member-changed', about: { member: 'n1', isAlive: false } }),
  );
  expect(events.some(({ kind, node }) => kind === 'primary-changed' && node === 'n2')).toBe(true);
});
