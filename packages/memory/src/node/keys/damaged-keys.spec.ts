import type { MemoryId } from '@engram/kernel';
import { open as openLmdb } from 'lmdb';
import { expect, test } from 'vitest';
import { someOf } from '../../../../../tools/testing/test-tier.js';
import { filled, forgetting, id, memoryOf, space, storing } from '../../../test/damaged-key-fixtures.js';
import { appliedRecord, memoryRecord } from '../records/record-codec.js';

const small = () => filled({ numbers: [149, 150, 151, 250] });

test('an open store serves no list without a memory whose key has become the next one, and repairs it', async () => {
  const story = await small();
  const before = story.seen();
  // The store keeps the page that it has read last.
  await story.restart();
  story.damage('notes\0m150', 'notes\0m151');
  expect(() => story.store.list(space, { limit: 1_000 })).toThrow(/is damaged/);
  expect(() => story.store.readSnapshot([space], '', Infinity)).toThrow(/is damaged/);
  await story.store.integrity!.verifyKeys!();
  expect(story.seen()).toEqual(before);
});

test.each<[string, (story: Awaited<ReturnType<typeof filled>>) => unknown]>(
  someOf([
    ['a forget', (story) => story.apply(forgetting(id))],
    ['a withdrawal', ({ store }) => store.withdraw(space, id)],
    ['a deletion', (story) => story.apply({ kind: 'delete-space', space, generation: 1, atMs: 1 })],
  ]),
)('a purge removes the text that %s has missed under a damaged key', async (_how, remove) => {
  const story = await small();
  story.damage('notes\0m150', 'nutes\0m150');
  await remove(story);
  await story.store.purge!.run();
  expect(['text of m150.', 'text of m250.'].map(story.hasText)).toEqual([
    false,
    story.store.space(space) !== undefined,
  ]);
});

test('memories that cannot be told apart count as damaged under their own ids, until they are stored again', async () => {
  const story = await small();
  const before = story.seen();
  await story.restart(() => {
    story.damage('notes\0m150', 'notes\0x150');
    story.damage('notes\0m250', 'notes\0x250');
  });
  expect(story.repairs).toEqual([{ restored: 0, lost: 2 }]);
  await story.restart();
  expect([...story.store.integrity!.damaged()].map((key) => key.id)).toEqual(['m150', 'm250']);
  expect([story.store.lookup(space, 'x150' as MemoryId).kind, story.hasText('text of m150.')]).toEqual([
    'absent',
    false,
  ]);
  story.store.merge([storing('m150'), storing('m250')]);
  expect(story.seen()).toEqual(before);
});

test('a new memory under the damaged key is not taken for the one that was there', async () => {
  const story = await small();
  story.damage('notes\0m150', 'notes\0m15/');
  await story.apply(storing('m15/'));
  await story.restart();
  expect(story.store.lookup(space, 'm15/' as MemoryId)).toEqual({ kind: 'memory', memory: memoryOf('m15/') });
  expect(story.store.lookup(space, id).kind).toBe('damaged');
});

test('what an earlier release has written counts as it is, and is protected from then on', async () => {
  const story = await small();
  await story.restart(async () => {
    const root = openLmdb({ path: story.directory, maxDbs: 8 });
    const [memories, state] = ['memories', 'state'].map((name) => root.openDB(name, { encoding: 'binary' }));
    await memories!.remove([space, id]);
    await memories!.put([space, 'other'], memoryRecord.encode(memoryOf('other')));
    await state!.put('applied', appliedRecord.encode(appliedRecord.decode(state!.get('applied'))));
    await root.close();
  });
  const kinds = () => [id, 'other' as MemoryId].map((each) => story.store.lookup(space, each).kind);
  expect([kinds(), story.repairs]).toEqual([['absent', 'memory'], []]);
  await story.restart(() => story.damage('notes\0other', 'notes\0otter'));
  expect([kinds(), story.repairs]).toEqual([['absent', 'memory'], [{ restored: 1, lost: 0 }]]);
});

test('a deletion repairs a key that has left its order, so that no record returns with the next start', async () => {
  const story = await small();
  story.damage('notes\0m150', 'nutes\0m150');
  await story.apply({ kind: 'delete-space', space, generation: 1, atMs: 1 });
  expect(story.repairs).toEqual([{ restored: 1, lost: 0 }]);
  await story.restart();
  expect(story.store.spaces().map((each) => each.space)).toEqual(['default']);
});

test('a start restores the keys of a tombstone, a space and a deletion together', async () => {
  const story = await small();
  const before = story.seen();
  await story.restart(() => {
    story.damage('notes\0t150', 'notes\0t151');
    story.damage('notes', 'nodes');
    story.damage('deleted/gone', 'deleted/gona');
  });
  expect([story.seen(), story.repairs]).toEqual([before, [{ restored: 3, lost: 0 }]]);
});
