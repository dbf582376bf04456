/** The id of a request is derived with the node's vector before `namedRequestFormat`, and without it afterwards. */
import type { MemoryDraft } from '@engram/memory';
import { fingerprintOf } from '@engram/memory/internal/node';
import { describe, expect, test } from 'vitest';
import { engineWithReplicas, notes } from '../../../test/scripted-replicas.js';
import { idempotencyMs } from './idempotency-key.js';
import { idOfDraft, requestOf } from './request-id.js';
import { encodeChunk } from './snapshot-chunk.js';

type Node = Awaited<ReturnType<typeof engineWithReplicas>>;

const request = { space: notes, content: 'tea', tags: ['drink'] };
const keyed = { idempotencyKey: 'key' };
const before = { ...request, embedding: Float32Array.of(1, 0) };
const after = { ...before, id: idOfDraft(request, 'key') };

/** From a node that did not know the key. */
async function handOver(node: Node, draft: MemoryDraft, generation = 0): Promise<void> {
  const { memory } = await (await engineWithReplicas('two')).engine.store(draft, keyed);
  const fingerprint = fingerprintOf(requestOf(draft, 'key'));
  const idempotency = { key: `${notes}/key`, fingerprint, expiresAtMs: node.wallClockMs() + idempotencyMs };
  await node.parts.state.contents.append(0, encodeChunk([{ kind: 'store', memory, idempotency, generation }]));
}

describe.for([
  ['after the end of an upgrade', before, after],
  ['at a node that has not heard of that end', after, before],
] as const)('a provisional retry %s', ([, first, retry]) => {
  test('does not bring back a forgotten memory, even if it is handed over twice', async () => {
    const node = await engineWithReplicas();
    await node.engine.forget(notes, (await node.engine.store(first, keyed)).memory.id);
    for (const draft of [retry, retry, first]) await handOver(node, draft);
    expect(node.ids()).toEqual([]);
    await handOver(node, { ...before, content: 'coffee' });
    expect(node.ids()).toHaveLength(1);
  });

  test('does not bring back a memory of a deleted space', async () => {
    const node = await engineWithReplicas();
    await node.engine.store(first, keyed);
    node.parts.state.merge(0, encodeChunk([{ kind: 'delete-space', space: notes, generation: 1, atMs: 5 }]));
    await node.store('later');
    await handOver(node, retry, 1);
    expect(node.ids()).toEqual(['later']);
  });
});

test('a retry after an upgrade does not bring back a memory of which the primary has only a version tombstone', async () => {
  const { memory } = await (await engineWithReplicas('two')).engine.store(before, keyed);
  const hash = fingerprintOf({ ...request, id: memory.id }).slice(0, 12);
  const id = `:forgotten:${hash}:${memory.id}` as typeof memory.id;
  const node = await engineWithReplicas();
  await node.parts.state.contents.append(0, encodeChunk([{ kind: 'forget', space: notes, id, atMs: 5 }]));
  for (const retry of [before, after])
    await expect(node.engine.store(retry, keyed)).rejects.toMatchObject({ code: 'id_forgotten' });
});

const otherVector = { embedding: Float32Array.of(1, 0.001) };

describe.for([
  ['the same vector', after],
  ['another vector', { ...after, ...otherVector }],
  ['no vector', request],
] as const)('a retry with %s after the end of an upgrade', ([, retry]) => {
  test('keeps its id beside a first attempt that its primary had missed, and is forgotten with it', async () => {
    const node = await engineWithReplicas();
    await node.engine.store(retry, keyed);
    await handOver(node, before);
    expect(node.ids()).toEqual([after.id, idOfDraft(before, 'key')].sort());
    await node.engine.forget(notes, idOfDraft(before, 'key'));
    expect(node.ids()).toEqual([]);
  });

  test.for(['id', 'filter'])('does not bring back a memory that was forgotten by %s', async (by) => {
    const node = await engineWithReplicas();
    const { memory } = await node.engine.store(before, keyed);
    if (by === 'id') await node.engine.forget(notes, memory.id);
    else await node.engine.erasure.forgetMatching(notes, { tag: 'drink', confirm: true });
    for (const draft of [{ ...before, ...otherVector }, retry]) await handOver(node, draft);
    expect(node.ids()).toEqual([]);
  });
});

describe.for([
  ['after the end of an upgrade', before, after],
  ['at a node that has not heard of that end', after, before],
] as const)('the first attempt is forgotten with a provisional retry %s', ([, first, retry]) => {
  test('after the hand-over, which keeps the acknowledged id', async () => {
    const node = await engineWithReplicas();
    await node.engine.store(first, keyed);
    await handOver(node, retry);
    await node.engine.forget(notes, idOfDraft(requestOf(retry, 'key'), 'key'));
    expect(node.ids()).toEqual([]);
  });

  test('before the hand-over', async () => {
    const [node, cut] = [await engineWithReplicas(), await engineWithReplicas('cut')];
    await node.engine.store(first, keyed);
    const append = (partition: number, chunk: Uint8Array) => node.parts.state.contents.append(partition, chunk);
    cut.replicas.primaries = { partitionPolicy: 'available', canReach: () => true, append };
    await cut.store('z', otherVector);
    await cut.restart();
    const provisional = cut.engine.withoutPrimary!;
    await provisional.forget(notes, (await provisional.store(retry, keyed)).memory.id);
    await expect.poll(() => (cut.clock.advance(1_000), provisional.waiting), { interval: 1, timeout: 30_000 }).toBe(0);
    expect(node.ids()).toEqual([]);
  });
});

test('a memory from after the upgrade takes one tombstone', async () => {
  const { engine, replicas } = await engineWithReplicas();
  await engine.forget(notes, (await engine.store(after, keyed)).memory.id);
  expect(replicas.calls.at(-1)).toBe('forget at local');
});
