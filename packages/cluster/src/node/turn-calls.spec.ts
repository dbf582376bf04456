import { expect, test } from 'vitest';
import { PageViews } from '../../test/page-views.js';
import { simulateCluster } from '../testing/index.js';
import type { Turn } from './turn.js';

const start = (seed: number, nodes = 3) =>
  simulateCluster({ seed, nodes, stateMachine: () => new PageViews(), node: { policies: { partitions: 4 } } });
type Cluster = Awaited<ReturnType<typeof start>>;
type Node = Cluster['nodes'][number];

const untilAborted = ({ signal }: Turn): Promise<unknown> =>
  new Promise((resolve) => signal.addEventListener('abort', resolve));

/** Has nodes call `lead` one after the other, and records their turns. */
async function campaign(cluster: Cluster, nodes: readonly Node[], work: (turn: Turn) => unknown = untilAborted) {
  const turns: (Turn & { readonly node: Node; readonly atMs: number })[] = [];
  const join = (node: Node): Promise<void> =>
    node.lead('jobs', (turn) => (turns.push({ ...turn, node, atMs: cluster.nowMs }), work(turn)));
  const calls: Promise<void>[] = [];
  for (const node of nodes) {
    calls.push(join(node));
    await cluster.run(300);
  }
  /** Resolves to the time until the next turn begins. */
  const next = async (): Promise<number> => {
    const [{ length }, fromMs] = [turns, cluster.nowMs];
    expect(await cluster.run(20_000, () => turns.length > length)).toBe(true);
    return turns[length]!.atMs - fromMs;
  };
  return { turns, calls, join, next };
}

test('only nodes that ask lead, and after a kill the next one does within a second, with a higher token', async () => {
  const cluster = await start(1);
  const [, second, third] = cluster.nodes;
  await cluster.run(3_000);
  const { turns, next } = await campaign(cluster, [third!, second!]);
  await cluster.run(15_000);
  expect(turns.map(({ node }) => node)).toEqual([third]);
  third!.kill();
  expect(await next()).toBeLessThan(1_000);
  expect(turns[1]!.node).toBe(second);
  expect(turns[1]!.token).toBeGreaterThan(turns[0]!.token);
});
