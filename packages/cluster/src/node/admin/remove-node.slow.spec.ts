import { expect, test } from 'vitest';
import { PageViews, pageView } from '../../../test/page-views.js';
import { simulateCluster } from '../../testing/index.js';

test('nodes that are removed and stopped one after another take no key with them', async () => {
  for (const seed of [1, 2, 3]) {
    const cluster = await simulateCluster({ seed, nodes: 5, stateMachine: () => new PageViews() });
    const [first, , , fourth, fifth] = cluster.nodes;
    for (const leaving of [fourth!, fifth!]) {
      await cluster.settle(first!.node!.removeNode(leaving.id), 120_000);
      leaving.kill();
    }
    const pages = Array.from({ length: 40 }, (_, index) => `/page-${index}`);
    await cluster.settle(
      Promise.all(pages.map((page) => first!.append(page, pageView(page, 'w', 1), { timeoutMs: 5_000 }))),
    );
  }
});

test('a removed node says so, and does not become ready again', async () => {
  const cluster = await simulateCluster({ seed: 4, nodes: 4, stateMachine: () => new PageViews() });
  const [first, , , fourth] = cluster.nodes;
  await cluster.settle(first!.node!.removeNode('n4'), 120_000);
  expect(await cluster.run(60_000, () => fourth!.node!.failure !== undefined)).toBe(true);
  expect(fourth!.node!.failure).toContain('was removed');
  await expect(cluster.settle(fourth!.node!.ready())).rejects.toThrow('was removed');
  // Removing it again changes nothing, and an impossible removal is refused.
  await cluster.settle(first!.node!.removeNode('n4'));
  await expect(cluster.settle(first!.node!.removeNode('n3'))).rejects.toMatchObject({ code: 'precondition_failed' });
});
