/**
 * Three real nodes, and a client that starts at the very moment when all of them report that they are ready. It has a
 * target of its own that runs alone, because a node that gets no CPU for longer than its lease must refuse writes.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ReplicatedSpace, type Answer } from '../harness/replicated-space.js';

test('ready nodes accept writes: 300 at once through three nodes, into new spaces', async () => {
  const copies = await ReplicatedSpace.start('ready', { environment: { ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '1024' } });
  try {
    // While one node is not ready, the others need not be asked.
    const areReady = async (): Promise<boolean> => {
      for (const node of copies.nodes) if ((await copies.ask(node, 'GET', '/readyz')).status !== 200) return false;
      return true;
    };
    for (const began = performance.now(); !(await areReady()); await pause(5)) {
      if (performance.now() - began > 60_000) throw new Error(`not ready within a minute\n${copies.logs()}`);
    }
    const answers = await Promise.all(
      Array.from(
        { length: 300 },
        (_, at): Promise<Answer> =>
          copies.ask(copies.nodes[at % 3]!, 'POST', '/api/v1/memory', {
            content: `write ${at}`,
            memory_space: `space-${at % 30}`,
          }),
      ),
    );
    const refused = answers.filter(({ status }) => status !== 201);
    expect(refused.map(({ status, body }) => `${status} ${JSON.stringify(body)}`)).toEqual([]);
  } finally {
    await copies.close();
  }
});
