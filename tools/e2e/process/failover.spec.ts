/** Three real nodes on loopback through the kill of a primary. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { ReplicatedSpace } from '../harness/replicated-space.js';

let copies: ReplicatedSpace;

beforeAll(async () => {
  copies = await ReplicatedSpace.start('copied');
});
afterAll(() => copies?.close());
/** Whatever the previous test left behind. */
beforeEach(() => copies.settle());

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(2)} s`;

test('a memory stored through any node is on a majority of replicas, and can be read through every node', async () => {
  for (const node of copies.nodes) {
    const { answer } = await copies.store([node], `through ${node.name}`);
    expect(answer.body.durability).toMatchObject({
      requested: 'quorum',
      reached: expect.stringMatching(/^(quorum|all)$/) as string,
    });
    expect(answer.body.durability!.copies).toBeGreaterThanOrEqual(2);
    for (const reader of copies.nodes)
      expect(await copies.ask(reader, 'GET', `/api/v1/memory/${answer.body.id}?space=${copies.space}`)).toMatchObject({
        status: 200,
        body: { content: `through ${node.name}` },
      });
  }
  await copies.waitForReplicas(copies.nodes);
});

test('when the primary of a space is killed, the others accept its writes and have all data; after its return, so does it', async () => {
  for (let at = 0; at < 50; at += 1) await copies.store(copies.nodes, `before the kill ${at}`);
  const killed = await copies.primary();
  const others = copies.others(killed);
  await killed.process.kill('SIGKILL');
  const { tookMs } = await copies.store(others, 'after the kill');
  console.log(`SIGKILL of a primary to the next write taken: ${seconds(tookMs)}`);
  await copies.waitForReplicas(others);
  for (let at = 0; at < 20; at += 1) await copies.store(others, `while it was away ${at}`);
  await copies.start(killed);
  await copies.waitForReplicas(copies.nodes);
});
