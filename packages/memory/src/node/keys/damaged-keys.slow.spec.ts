import type { MemoryId, SpaceId } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import { filled, forgetting, id, memoryOf, space, storing } from '../../../test/damaged-key-fixtures.js';

const damages = [
  ['the id of a memory', 'notes\0m150', 'notes\0m15/'],
  ['an id, which becomes the next one', 'notes\0m150', 'notes\0m151'],
  ['an id, which becomes a distant one', 'notes\0m150', 'notes\0m350'],
  ['an id, which leaves its order', 'notes\0m150', 'notes\0z150'],
  ['the space of a memory', 'notes\0m150', 'nutes\0m150'],
  ['a key, which becomes no text', 'notes\0m150', '\x01\xff\x00es\x07m150'],
  ['a tombstone', 'notes\0t150', 'notes\0t151'],
  ['a tombstone, which names a memory', 'notes\0t150', 'notes\0m150'],
  ['a conflict and its memory', 'notes\0c150', 'notes\0c151'],
  ['the record of a space', 'notes', 'nodes'],
  ['the record of a deletion', 'deleted/gone', 'deleted/gona'],
  ['the applied position', 'applied', 'appliee'],
] as const;

describe.each(damages)('damage to %s', (_what, key, to) => {
  test('is undone at the start', async () => {
    const story = await filled();
    const before = story.seen();
    await story.restart(() => story.damage(key, to));
    expect([story.seen(), story.repairs]).toEqual([before, [{ restored: key.includes('c150') ? 2 : 1, lost: 0 }]]);
    await story.restart();
    expect([story.seen(), story.repairs.length]).toEqual([before, 1]);
  });

  test('is undone by a check of the open store', async () => {
    const story = await filled();
    const before = story.seen();
    story.damage(key, to);
    await story.store.integrity!.verifyKeys!();
    expect([story.seen(), story.repairs.length]).toEqual([before, 1]);
    await story.apply(storing('later'));
    await story.restart();
    expect(story.repairs).toHaveLength(1);
  });
});

describe.each([damages[0], damages[1], damages[3], damages[4]])(
  'while the store is open, damage to %s',
  (_what, key, to) => {
    test('serves no memory under another id, and no list without it', async () => {
      const story = await filled();
      const before = story.seen();
      story.damage(key, to);
      const [wrongSpace, wrongId] = to.split('\0') as [SpaceId, MemoryId];
      expect(JSON.stringify(story.store.lookup(wrongSpace, wrongId))).not.toContain('text of m150');
      expect(() => story.store.list(space, { limit: 1_000 })).toThrow(/is damaged/);
      expect(() => story.store.readSnapshot([space], '', Infinity)).toThrow(/is damaged/);
      story.store.lookup(space, id);
      await story.store.integrity!.verifyKeys!();
      expect(story.seen()).toEqual(before);
    });

    test.each<[string, (story: Awaited<ReturnType<typeof filled>>) => Promise<unknown>]>([
      ['a forget', (story) => story.apply(forgetting(id))],
      ['a withdrawal', async ({ store }) => store.withdraw(space, id)],
      ['a deletion', (story) => story.apply({ kind: 'delete-space', space, generation: 1, atMs: 1 })],
      ['a move of the space', ({ store }) => store.removeSpace(space)],
    ])('leaves no text after %s and a purge', async (_how, remove) => {
      const story = await filled();
      story.damage(key, to);
      await remove(story);
      await story.store.purge!.run();
      const texts = ['text of m150.', 'text of m399.'].map(story.hasText);
      expect(texts).toEqual([false, story.store.space(space) !== undefined]);
      await story.restart();
      expect(['absent', 'forgotten']).toContain(story.store.lookup(space, id).kind);
      expect(story.store.spaces().map((each) => each.space)).not.toContain('nutes');
    });
  },
);

test('damage in a space with a segment is undone at the start', async () => {
  const story = await filled({ segmentFromMemories: 100 });
  const before = story.seen();
  await story.restart(() => story.damage('notes\0m150', 'notes\0m151'));
  expect([story.seen(), story.repairs]).toEqual([before, [{ restored: 1, lost: 0 }]]);
});

test('a store with too many damaged keys is refused', async () => {
  const story = await filled();
  const damageAll = (): void => {
    for (let number = 100; number < 200; number++) story.damage(`notes\0m${number}`, `notes\0x${number}`);
  };
  await expect(story.restart(damageAll)).rejects.toMatchObject({ code: 'store_damaged' });
});

test('commits of every kind, also during a check and a purge, keep the sums right', async () => {
  const story = await filled({ segmentFromMemories: 100 });
  const working = Promise.all([story.store.integrity!.verifyKeys!(), story.store.purge!.run()]);
  for (let round = 0; round < 20; round++)
    await story.apply(
      storing(`n${round}`),
      forgetting(`m1${round + 10}`),
      forgetting(`never${round}`),
      storing('keyed'),
    );
  await working;
  await story.apply({ kind: 'delete-space', space, generation: 1, atMs: 1 }, { ...storing(id), generation: 1 });
  await story.store.integrity!.verifyKeys!();
  await story.store.removeSpace(space);
  await story.restart();
  expect(story.repairs).toEqual([]);
});

test.each(['a0', 'a5', 'a9'])('a commit of new ids that also overwrites %s counts each key once', async (name) => {
  const story = await filled();
  await story.apply({ kind: 'store', memory: memoryOf(name, 'an earlier text') });
  await story.apply(...Array.from({ length: 10 }, (_, at) => storing(`a${at}`)));
  await story.restart();
  expect(story.repairs).toEqual([]);
  expect(story.store.lookup(space, name as MemoryId)).toEqual({ kind: 'memory', memory: memoryOf(name) });
});
