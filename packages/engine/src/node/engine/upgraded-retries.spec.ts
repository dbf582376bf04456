/** The id of a request is derived with the node's vector before `namedRequestFormat`, and without it afterwards. */
import type { MemoryDraft } from '@engram/memory';
import { fingerprintOf } from '@engram/memory/internal/node';
import { describe, expect, test } from 'vitest';
import { engineWithReplicas, notes } from '../../../test/scripted-replicas.js';
import { idempotencyMs } from './idempotency-key.js';
import { idOfDraft, requestOf } from './request-id.js';
import { encodeChunk } from './snapshot-chunk.js';

type Node = Awaited<ReturnType<typeof engineWithReplicas>>;

const request = { space: notes, content: 'tea', tags: [] };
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
