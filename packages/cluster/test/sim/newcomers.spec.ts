import { replicasOf } from '@engram/placement/internal/core';
import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { holdersIn } from '../../src/core/leaving/leave-marks.js';
import { smallLayOut } from './short-log.js';
import { TestCluster, type Node } from './test-cluster.js';

const probationMs = 8_000;

async function service(nodes: number, ageMs = 0, more = {}) {
  const cluster = await TestCluster.formed({
    seed: 1,
    nodes,
    partitions: 2,
    probationMs,
    stabilizationMs: 500,
    tuning: smallLayOut,
    ...more,
  });
  const [first] = cluster.nodes;
  const warnings: string[] = [];
  first.onWarning = (text) => text.includes(' lose ') && warnings.push(text);
  const count = (on: Node) => cluster.sim.settle(on.within((node) => node.store().increment('visits')));
  await count(first);
  await cluster.run(ageMs);
  async function add(length: number, withinMs = 7_000) {
    const added = Array.from({ length }, () => cluster.join());
    expect(await cluster.until(() => added.every(({ isReady }) => isReady), withinMs)).toBe(true);
    return added;
  }
  return { cluster, first, warnings, count, add };
}

test.each([
  [1, 0, false],
  [1, probationMs, false],
  [1, 0, true],
])('one node outlives %i scripts (age: %i ms, restart: %s) @slow', async (scripts, ageMs, restarts) => {
  const { cluster, first, count, add } = await service(1, ageMs);
  for (const script of await add(scripts)) script.kill('power');
  if (restarts) first.restart();
  await cluster.until(() => first.node !== undefined, 1_000);
  expect(await count(first)).toBe(2);
});

test.each([
  ['an older node', probationMs, {}],
  ['a founder whose settings they share', 0, { expect: 1 }],
])('scripts beside %s get ready in turn, and their wait proves nothing @slow', async (_, ageMs, options) => {
  const { cluster, first, count } = await service(1, ageMs);
  cluster.sim.program.optionsOf = () => options;
  const scripts = new Set([cluster.join(), cluster.join(), cluster.join()]);
  while (scripts.size > 0) {
    const ready = () => [...scripts].filter(({ isReady }) => isReady);
    await cluster.until(() => ready().length > 0, 7_000);
    await cluster.run(2_000);
    const [script, ...others] = ready();
    expect(others).toHaveLength(0);
    await cluster.sim.settle(script.within((node) => node.close()));
    scripts.delete(script);
  }
  expect(await count(first)).toBe(2);
});

test('one node takes back what its permanent leave has handed to a script @slow', async () => {
  const { cluster, first, count, add } = await service(1);
  const [script] = await add(1);
  await cluster.sim.settle(first.within((node) => node.leave({ permanent: true })));
  cluster.sim.program.optionsOf = () => ({ peers: [script.swimAddress] });
  first.restart();
  await cluster.run(4_000);
  script.kill();
  expect(await count(first)).toBe(2);
});

test('scripts do not take the majority in place of a node that returns @slow', async () => {
  const { cluster, first, count, add } = await service(2);
  const [second, scripts] = [cluster.nodes[1], await add(2)];
  await cluster.sim.settle(second.within((node) => node.leave()));
  await cluster.run(3_000);
  for (const script of scripts) script.kill();
  second.restart();
  expect(await count(first)).toBe(2);
});

/** Stops the nodes with a plain leave, which must end in time and not reject. */
async function leave(cluster: TestCluster, nodes: readonly Node[]) {
  const errors = [];
  cluster.sim.program.stop = (node) => node.leave().catch(({ message }) => errors.push(message));
  for (const node of nodes) node.stop();
  expect(await cluster.until(() => nodes.every(({ isAlive }) => !isAlive), 18_000)).toBe(true);
  expect(errors).toEqual([]);
}

const copiesOn = ({ agreed }: TestCluster, nodes: readonly Node[]) =>
  agreed.table.map((placement) => nodes.filter(({ id }) => replicasOf(placement).includes(id)).length);

/** The probation outlasts these stories. */
const longProbation = { probationMs: 60_000 };

test.each([
  [1, 'forget'],
  [1, 'replace'],
  [2, 'forget'],
  [3, 'forget'],
  [3, 'replace'],
])(
  'plain leaves of %i nodes (absent ones: %s) hand over to as many newcomers, twice @slow',
  async (size, absentNodes) => {
    const { cluster, count, add } = await service(size, 0, {
      ...longProbation,
      tuning: { ...smallLayOut, core: { absentNodes } },
    });
    let running = [...cluster.nodes];
    for (const visits of [2, 3]) {
      const successors = await add(size);
      await leave(cluster, running);
      running = successors;
      expect(await count(running[0])).toBe(visits);
      expect(await cluster.until(() => copiesOn(cluster, running).every((copies) => copies === size), 5_000)).toBe(
        true,
      );
    }
  },
);

test.each([
  [1, 1, 'during the leave'],
  [1, 1, 'after the restart'],
  [2, 1, 'before the restart'],
  [3, 2, 'before the restart'],
  [3, 3, 'during the leave'],
  [3, 3, 'after the restart'],
])(
  '%i nodes restart together beside %i scripts that exit %s, and keep their copies @slow',
  async (size, length, when) => {
    const { cluster, first, count, add } = await service(size, 0, longProbation);
    const nodes = [...cluster.nodes];
    const scripts = await add(length);
    const exit = () => scripts.forEach((script) => script.kill());
    if (when === 'during the leave') cluster.world.at(cluster.nowMs + 3_000, exit);
    await leave(cluster, nodes);
    if (when === 'before the restart') exit();
    cluster.sim.program.optionsOf = () => ({
      peers: cluster.nodes.map(({ swimAddress }) => swimAddress),
      expect: cluster.nodes.length,
    });
    for (const node of nodes) node.restart();
    await cluster.run(6_000);
    exit();
    expect(await count(first)).toBe(2);
    expect(await cluster.until(() => copiesOn(cluster, nodes).every((copies) => copies === size), 20_000)).toBe(true);
  },
);

test('a node whose script has exited during its restart names it, and a recovery keeps the data @slow', async () => {
  const { cluster, first, count, add } = await service(1, 0, longProbation);
  const [script] = await add(1);
  await leave(cluster, [first]);
  script.kill();
  first.restart();
  await cluster.until(() => first.node?.lostMajority?.voters, 90_000);
  expect(first.node.lostMajority.absent).toEqual([script.id]);
  await cluster.sim.settle(first.within((node) => node.recover()));
  expect(await count(first)).toBe(2);
});

test('a script that has taken over from the only node warns when it leaves, and that node does not @slow', async () => {
  const { cluster, first, add } = await service(1, 0, longProbation);
  const [script] = await add(1);
  const warned = [];
  for (const node of [first, script]) {
    node.onWarning = (text) => text.includes('keep its data directory') && warned.push(node.id);
    await leave(cluster, [node]);
  }
  expect(warned).toEqual([script.id]);
});

test('a node that has handed over to scripts and restarts takes the majorities back @slow', async () => {
  const { cluster, first, count, add } = await service(2);
  const [second, scripts] = [cluster.nodes[1], await add(2)];
  await cluster.sim.settle(second.within((node) => node.leave({ permanent: true })));
  expect(await cluster.until(() => first.node.driver.map().roster.length === 3, 3_000)).toBe(true);
  second.restart();
  await cluster.run(3_000);
  for (const script of scripts) script.kill();
  expect(await count(first)).toBe(2);
});

test('one script after another does not complete a new cluster @slow', async () => {
  const { first, count, add } = await service(1);
  for (const _ of [1, 2]) (await add(1))[0].kill();
  expect(await count(first)).toBe(2);
});

test('two nodes are as before once a script has gone @slow', async () => {
  const { cluster, first, count, add } = await service(2);
  (await add(1))[0].kill();
  expect(await cluster.until(() => cluster.agreed.roster.length === 2, 15_000)).toBe(true);
  expect([await count(first), cluster.agreed.voters.length]).toEqual([2, 1]);
});

test.each(someOf(['await', 'replace']))(
  'one node that keeps absent ones (%s) can remove a vanished script @slow',
  async (absentNodes) => {
    const cluster = await TestCluster.formed({ seed: 1, nodes: 1, partitions: 1, tuning: { core: { absentNodes } } });
    const [first, script, warnings] = [cluster.nodes[0], cluster.join(), []];
    first.onWarning = (text) => text.includes('probation') && warnings.push(text);
    await cluster.until(() => script.isReady, 7_000);
    script.kill();
    await cluster.run(80_000);
    expect(warnings).toEqual([expect.stringMatching(/^n2 .*removeNode/)]);
    await cluster.sim.settle(first.within((node) => node.removeNode('n2')));
    expect(cluster.agreed.roster).toHaveLength(1);
  },
);

test('three nodes survive a crash right after two scripts @slow', async () => {
  const { cluster, first, count, add } = await service(3);
  const scripts = await add(2);
  await cluster.run(2_000);
  for (const node of [...scripts, cluster.nodes[2]]) node.kill();
  expect(await count(first)).toBe(2);
});

test('leaving nodes give no vote to scripts that have only just vanished @slow', async () => {
  const { cluster, first, add } = await service(3);
  const [founders, { driver }] = [[...cluster.nodes], first.node];
  const scripts = await add(2);
  for (const script of scripts) script.kill('power');
  await cluster.run(20);
  for (const node of founders) node.stop();
  await cluster.run(1_000);
  expect(driver.core.vote.state.voters.map(({ id }) => id)).toEqual(['n1', 'n2', 'n3']);
});

test.each([
  [0, {}, 4_000],
  [probationMs, {}, 4_000 + probationMs],
  [probationMs, { expect: 3 }, 4_000],
])(
  'a node of age %i ms can be lost once two more with %j are ready, within %i ms @slow',
  async (ageMs, options, withinMs) => {
    const { cluster, first, count, add } = await service(1, ageMs);
    cluster.sim.program.optionsOf = () => options;
    const [[second]] = [await add(1), await add(1, withinMs)];
    first.kill();
    expect(await count(second)).toBe(2);
  },
);

test.each(['its time', 'a rebalance'])('a node that grows says when it can be lost, after %s @slow', async (after) => {
  const { cluster, first, warnings, count, add } = await service(1, probationMs);
  const [[second], third] = [await add(1), cluster.join()];
  await cluster.run(3_000);
  expect(third.node.waitsFor).toContain('n2 to end its minute of probation');
  expect(first.node.metrics().redundancy).toMatchObject({ copies: 3, copiesReached: 1, canLoseNode: false });
  if (after === 'a rebalance') await cluster.ask(second, { kind: 'plan-moves' });
  await cluster.run(after === 'a rebalance' ? 2_000 : probationMs + 1_000);
  expect(warnings).toEqual([expect.stringContaining('cannot lose n1 yet'), 'the cluster can now lose any one node']);
  expect(first.node.metrics().redundancy).toEqual({ copies: 3, copiesReached: 3, canLoseNode: true, newcomers: [] });
  first.kill();
  expect(await count(second)).toBe(2);
});

// Each of these is also how a cluster forms or a rollout begins, in which the newcomers must get the majority.
test.each([
  ['have completed a new cluster', 1, 2, undefined],
  ['hold what a permanent leave has handed over', 1, 1, 'leaves'],
  ['have replaced a node that left', 2, 2, 'leaves'],
  ['have replaced nodes that crashed', 3, 2, 'crashes'],
])('scripts that %s are named when they vanish, and a recovery keeps the data @slow', async (_, nodes, length, end) => {
  const { cluster, first, count, add } = await service(nodes);
  const [going, scripts] = [end ? cluster.nodes.slice(nodes > 1 ? 1 : 0) : [], await add(length)];
  for (const node of going) {
    if (end === 'leaves') await cluster.sim.settle(node.within((handle) => handle.leave({ permanent: true })));
    node.kill();
    expect(await cluster.until(() => !holdersIn(cluster.agreed).has(node.id), 7_000)).toBe(true);
  }
  for (const script of scripts) script.kill();
  for (const node of going) node.restart();
  await cluster.until(() => first.node?.lostMajority?.voters, 90_000);
  expect(first.node.lostMajority.absent).toEqual(scripts.map(({ id }) => id));
  await cluster.sim.settle(first.within((node) => node.recover()));
  expect(await count(first)).toBe(2);
});
