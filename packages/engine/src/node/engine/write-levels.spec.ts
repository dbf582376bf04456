import { parseMemoryId } from '@engram/kernel';
import { describe, expect, test, vi } from 'vitest';
import { engineWithReplicas, notes } from '../../../test/scripted-replicas.js';

const tea = parseMemoryId('tea');

test('a write has the level of its request, else of its space, else of the cluster', async () => {
  const { engine, replicas, store } = await engineWithReplicas();
  replicas.defaultLevel = 'replica';
  await store('tea');
  await engine.setSpacePolicy(notes, { ack: 'all' });
  await store('cake');
  await engine.storeBatch([{ space: notes, content: 'milk', tags: [] }]);
  await engine.forget(notes, tea);
  await store('jam', {}, { ack: 'local' });
  await engine.setSpacePolicy(notes, { ack: 'local' });
  await engine.setSpacePolicy(notes, {});
  expect(replicas.calls).toEqual([
    'store at replica',
    'set-space-policy at quorum',
    'store at all',
    'store at all',
    'forget at all',
    'store at local',
    'set-space-policy at all',
    'set-space-policy at quorum',
  ]);
});

test('a repeated write is appended again, because the other replicas may lack it', async () => {
  const { engine, replicas, store } = await engineWithReplicas();
  for (const ack of ['local', 'quorum'] as const) await store('tea', {}, { ack });
  for (const ack of ['local', 'quorum'] as const) await engine.forget(notes, tea, { ack });
  expect(replicas.calls).toEqual(['store at local', 'store at quorum', 'forget at local', 'forget at quorum']);
});

test('two nodes give the same id to a request with an idempotency key', async () => {
  const [one, other] = [await engineWithReplicas(), await engineWithReplicas()];
  other.clock.advance(5);
  for (const { engine } of [one, other])
    await engine.store({ space: notes, content: 'tea', tags: [] }, { idempotencyKey: 'key' });
  expect(one.ids()).toEqual(other.ids());
});

test('only the primary takes writes, and a provisional one takes no policy and no decision', async () => {
  const { engine, replicas, store } = await engineWithReplicas();
  await store('tea');
  const lasting = [
    () => engine.setSpacePolicy(notes, {}),
    () => engine.decideConflict(notes, tea, { strategy: 'undo' }),
  ];
  replicas.isProvisional = true;
  for (const write of lasting) await expect(write()).rejects.toThrow('without a majority');
  Object.assign(replicas, { isProvisional: false, isPrimary: false });
  for (const write of [
    ...lasting,
    () => store('cake'),
    () => engine.forget(notes, tea),
    () => engine.erasure.forgetMatching(notes, { tag: 'a' }),
  ])
    await expect(write()).rejects.toMatchObject({ code: 'not_primary' });
  expect(replicas.calls).toEqual(['store at local']);
});

describe('a write that has not reached its level', () => {
  /** `tea` is confirmed. Its forget and the store of `cake` have failed. */
  async function failed() {
    const node = await engineWithReplicas();
    await node.store('tea');
    node.replicas.answers = () => false;
    await node.store('cake', {}, { ack: 'quorum' }).catch(() => {});
    await node.engine.forget(notes, tea, { ack: 'quorum' }).catch(() => {});
    return node;
  }

  test('is shown by no read and by no refusal, until it has', async () => {
    const { engine, replicas, store, ids } = await failed();
    const recalled = async () =>
      (await engine.recall({ spaces: [notes], cue: { text: 'cake' }, limit: 9 })).memories.map(
        ({ memory }) => memory.id,
      );
    expect([ids(), engine.get(notes, tea).content]).toEqual([['tea'], 'tea']);
    expect(await recalled()).not.toContain('cake');
    expect(() => engine.get(notes, parseMemoryId('cake'))).toThrow('cake');
    await expect(store('cake', { content: 'other' })).rejects.toMatchObject({ code: 'unavailable' });
    await expect(store('tea')).rejects.toMatchObject({ code: 'unavailable' });
    expect(engine.unconfirmed.doubts(notes)).toEqual([]);
    replicas.answers = () => true;
    await replicas.confirm(0, 'quorum');
    expect([await recalled(), ids()]).toEqual([['cake'], ['cake']]);
  });

  test('hides no later write at local', async () => {
    const { store, ids } = await failed();
    await store('jam');
    expect(ids()).toEqual(['jam', 'tea']);
  });

  test('is in doubt in a later epoch, for reads of its id', async () => {
    const { engine, replicas } = await failed();
    replicas.epoch++;
    expect([undefined, 'tea', 'cake', 'jam'].map((id) => engine.unconfirmed.doubts(notes, id as never).length)).toEqual(
      [2, 1, 1, 0],
    );
  });

  test.each([false, true])(
    'stays hidden and in doubt after a restart (its record is damaged: %s)',
    async (isDamaged) => {
      const node = await failed();
      await node.engine.close();
      if (isDamaged) await node.writeFile('unconfirmed.json', '{"next":');
      await node.restart();
      expect(node.ids()).not.toContain('cake');
      expect(node.engine.unconfirmed.doubts(notes, tea)).not.toEqual([]);
    },
  );
});

describe('a checkpoint releases no entry', () => {
  async function releasedUpTo(prepare: (node: Awaited<ReturnType<typeof engineWithReplicas>>) => unknown) {
    const node = await engineWithReplicas();
    for (const id of ['one', 'two', 'three']) await node.store(id);
    const checkpoint = vi.spyOn(node.parts.log, 'checkpoint');
    prepare(node);
    await node.engine.checkpoint();
    expect(node.engine.status().durableAppliedLsn).toBe(3);
    return checkpoint.mock.calls.flat();
  }

  test('that the store lacks', async () => expect(await releasedUpTo(() => {})).toEqual([3]));

  test('that a replica needs', async () =>
    expect(await releasedUpTo(({ replicas }) => (replicas.neededFrom = 2))).toEqual([1]));

  test('that a backup needs', async () =>
    expect(await releasedUpTo(({ engine }) => vi.spyOn(engine.backup, 'retainFrom', 'get').mockReturnValue(3))).toEqual(
      [2],
    ));
});
