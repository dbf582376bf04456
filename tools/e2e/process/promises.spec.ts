/** The answers of four real nodes with three replicas each, after the primary was isolated, died, and returned. */
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { ReplicatedSpace, type Answer, type ReplicaNode } from '../harness/replicated-space.js';

const limitMs = 60_000;

let copies: ReplicatedSpace;
beforeAll(async () => {
  copies = await ReplicatedSpace.start('promised', {
    nodes: 4,
    environment: { ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '16' },
  });
  await copies.settle();
  await copies.store(copies.nodes, 'before anything');
});
afterAll(() => copies?.close());
beforeEach(() => copies.settle());

const memory = (content: string, more: object = {}): object => ({ content, memory_space: copies.space, ...more });
const conflictsAt = async (node: ReplicaNode) =>
  (
    await copies.get<{ conflicts: { id: string; kept?: { content: string }; others: { content: string }[] }[] }>(
      node,
      '/api/v1/cluster/conflicts',
    )
  ).conflicts;

/** The nodes with a replica of the space, the primary first. */
async function holders(): Promise<readonly ReplicaNode[]> {
  const primary = await copies.primary();
  const held = await Promise.all(
    copies.others(primary).map(async (node) => ((await copies.nodesWithMemory(node)).size > 0 ? [node] : [])),
  );
  return [primary, ...held.flat()];
}

/** Asks any of these nodes until the answer is right. Fails at once after an answer that must never occur. */
async function eventually(
  ask: () => Promise<Answer>,
  isRight: (answer: Answer) => boolean,
  mayBe: (answer: Answer) => boolean = () => true,
): Promise<Answer> {
  for (const began = performance.now(); ; await pause(100)) {
    const answer = await ask().catch((): Answer => ({ status: 0, body: {} }));
    if (isRight(answer)) return answer;
    if (!mayBe(answer) || performance.now() - began > limitMs)
      throw new Error(`answered ${JSON.stringify(answer)}\n${copies.logs()}`);
  }
}

test('writes that only a dead primary had are distinguished from acknowledged ones, and are safe after a repetition', async () => {
  const primary = await copies.primary();
  const others = copies.others(primary);
  // The writes must arrive within the lease of the primary, and a busy machine takes long to remove killed processes.
  const killed = Promise.all(others.map(({ process }) => process.kill('SIGKILL')));
  // No other node receives these two writes. One is acknowledged at level `local`, the other one is not acknowledged.
  const unanswered = copies
    .ask(primary, 'POST', '/api/v1/memory', memory('sent again'), { 'idempotency-key': 'sent again' })
    .catch(() => undefined);
  expect(
    await copies.ask(primary, 'POST', '/api/v1/memory?ack=local', memory('of one disk', { id: 'contested' })),
  ).toMatchObject({ status: 201, body: { durability: { reached: 'local', copies: 1 } } });
  await Promise.all([killed, primary.process.kill('SIGKILL')]);
  expect((await unanswered)?.status).not.toBe(201);

  await Promise.all(others.map((node) => copies.start(node)));
  const asked = await eventually(
    () => copies.ask(others[0]!, 'POST', '/api/v1/memory', memory('of a majority', { id: 'contested' })),
    // An attempt that has timed out may have stored it, and the next is then a repetition.
    ({ status }) => status === 201 || status === 200,
  );
  expect(asked.body).toMatchObject({
    content: 'of a majority',
    durability: { requested: 'quorum', reached: 'quorum' },
  });

  // The client follows the hint and repeats the request, here at the node that already has the entry.
  await copies.start(primary);
  const repeated = await eventually(
    () => copies.ask(primary, 'POST', '/api/v1/memory', memory('sent again'), { 'idempotency-key': 'sent again' }),
    ({ status }) => status === 201 || status === 200,
  );
  expect(repeated.body.durability!.copies).toBeGreaterThanOrEqual(2);
  await primary.process.kill('SIGKILL');
  await eventually(
    () => copies.ask(others[0]!, 'GET', `/api/v1/memory/${repeated.body.id}?space=${copies.space}`),
    ({ status }) => status === 200,
  );

  await copies.settle();
  for (const node of copies.nodes)
    expect(await copies.ask(node, 'GET', `/api/v1/memory/contested?space=${copies.space}`), node.name).toMatchObject({
      status: 200,
      body: { content: 'of a majority' },
    });
  for (const node of await holders())
    await expect
      .poll(() => conflictsAt(node), { timeout: limitMs })
      .toMatchObject([{ id: 'contested', kept: { content: 'of a majority' }, others: [{ content: 'of one disk' }] }]);
});

test('a write that a majority acknowledged is never reported as missing, not even by a node that only reaches a stale replica', async () => {
  const [primary, first, late] = (await holders()) as [ReplicaNode, ReplicaNode, ReplicaNode];
  const [without] = copies.others(primary, first, late) as [ReplicaNode];
  await late.process.kill('SIGKILL');
  const { id } = (
    await eventually(
      () => copies.ask(primary, 'POST', '/api/v1/memory', memory('while one was away')),
      ({ status }) => status === 201,
    )
  ).body;
  await Promise.all([primary.process.kill('SIGKILL'), first.process.kill('SIGKILL')]);
  await copies.start(late);
  const read = (node: ReplicaNode) => copies.ask(node, 'GET', `/api/v1/memory/${id}?space=${copies.space}`);
  for (const until = performance.now() + 5_000; performance.now() < until; await pause(100)) {
    for (const node of [without, late]) expect([503, 504], node.name).toContain((await read(node)).status);
  }

  // A request for several spaces is answered from the reachable ones, which are not all.
  for (const spaces of [[copies.space], [copies.space, 'default'], '*']) {
    const { status, body } = await copies.ask(late, 'POST', '/api/v1/recall', {
      cue: { text: 'while one was away' },
      spaces,
    });
    if (status !== 503) expect({ spaces, ...body }).toMatchObject({ partial: true });
  }
  await Promise.all([copies.start(primary), copies.start(first)]);
  for (const node of copies.nodes)
    await eventually(
      () => read(node),
      ({ status }) => status === 200,
      ({ status }) => status === 503,
    );
});
