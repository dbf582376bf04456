import { parseMemoryId } from '@engram/kernel';
import type { Operation } from '@engram/memory';
import { expect, test } from 'vitest';
import { engineWithReplicas, notes } from '../../../test/scripted-replicas.js';
import { decodeChunk } from './snapshot-chunk.js';

const draft = { space: notes, id: parseMemoryId('tea'), content: 'tea', tags: [] };

/** A replica that reaches no primary, of a space with the policy `available`. */
async function cutOff() {
  const node = await engineWithReplicas();
  const primary = { answers: false, attempts: 0, log: [] as Operation[] };
  await node.engine.setSpacePolicy(notes, { partitionPolicy: 'available' });
  await node.store('confirmed');
  node.replicas.primaries = {
    partitionPolicy: 'majority',
    canReach: () => true,
    async append(_, part) {
      primary.attempts++;
      if (!primary.answers) throw new Error('no quorum');
      primary.log.push(...decodeChunk(part));
    },
  };
  await node.restart();
  node.replicas.isPrimary = false;
  const handOver = async (): Promise<void> => {
    const before = primary.attempts;
    node.engine.withoutPrimary!.hurry();
    node.clock.advance(0);
    await expect.poll(() => primary.attempts, { interval: 1 }).toBeGreaterThan(before);
    await node.restart();
  };
  return Object.assign(node, { primary, handOver });
}

test('only a space with the policy `available` takes provisional writes', async () => {
  const { engine } = await cutOff();
  await expect(engine.withoutPrimary!.store({ ...draft, space: 'default' as never })).rejects.toMatchObject({
    code: 'unavailable',
  });
  expect(await engine.withoutPrimary!.store(draft)).toMatchObject({ durability: { reached: 'provisional' } });
});

test('a provisional write waits, through restarts, until its primary has taken it', async () => {
  const node = await cutOff();
  await node.engine.withoutPrimary!.store(draft);
  await node.handOver();
  expect([node.engine.withoutPrimary!.waiting, node.ids()]).toEqual([1, ['confirmed', 'tea']]);
  await expect(node.engine.withoutPrimary!.purge()).rejects.toThrow('wait');
  node.primary.answers = true;
  await node.handOver();
  expect([node.engine.withoutPrimary!.waiting, node.primary.log]).toMatchObject([0, [{ memory: draft }]]);
});

test('forgetting a provisional write forgets that memory only, and its text is not handed over', async () => {
  const node = await cutOff();
  const provisional = node.engine.withoutPrimary!;
  await provisional.store(draft);
  await provisional.forget(notes, draft.id);
  await expect(provisional.forget(notes, parseMemoryId('unknown'))).rejects.toMatchObject({ code: 'unavailable' });
  await expect(provisional.store(draft)).rejects.toMatchObject({ code: 'id_forgotten' });
  node.primary.answers = true;
  await node.handOver();
  expect(node.primary.log).toMatchObject([{ kind: 'forget', id: expect.stringMatching(/^:forgotten:.*:tea$/) }]);
  expect(node.ids()).toEqual(['confirmed']);
});

test('forgetting a store that no quorum has forgets that memory only, and a confirmed one loses its id', async () => {
  const node = await cutOff();
  Object.assign(node.replicas, { isPrimary: true, answers: () => false, neededFrom: 1 });
  await node.store('tea');
  node.replicas.isPrimary = false;
  for (const id of ['tea', 'confirmed']) await node.engine.withoutPrimary!.forget(notes, parseMemoryId(id));
  node.primary.answers = true;
  await node.handOver();
  expect(node.primary.log).toMatchObject([{ id: expect.stringMatching(/^:forgotten:.*:tea$/) }, { id: 'confirmed' }]);
});

test('a provisional write holds up the barrier of a filter before it is on the disk', async () => {
  const provisional = (await cutOff()).engine.withoutPrimary!;
  const storing = provisional.store(draft);
  expect([notes, 'default', undefined].map((space) => provisional.outstandingIn(space))).toEqual([1, 0, 1]);
  await storing;
  expect(provisional.outstandingIn(notes)).toBe(1);
});
