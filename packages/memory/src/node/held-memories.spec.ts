import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { MemoryId, SpaceId } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { completeDraft, openMemoryStore, type Operation } from '../index.js';

const space = 'notes' as SpaceId;
const [old, fresh] = ['old', 'fresh'] as [MemoryId, MemoryId];
const storing = (id: MemoryId, content: string, metadata = {}): Operation => ({
  kind: 'store',
  memory: completeDraft({ space, content, tags: [], metadata }, id, 1),
});

async function opened() {
  const directory = mkdtempSync(join(tmpdir(), 'engram-held-'));
  const store = await openMemoryStore({ directory });
  onTestFinished(async () => {
    await store.close();
    rmSync(directory, { recursive: true });
  });
  store.merge([storing(old, 'Ada likes tea')]);
  const seen = () => ({
    listed: store.list(space).memories.map(({ id }) => id),
    recalled: store.recall([space], { text: 'Ada likes' }).hits.map(({ id }) => id),
    stored: store.space(space)!.memories,
  });
  return { store, held: store.held!, seen };
}

test('a correction that is held is not found, and supersedes nothing until it is released', async () => {
  const { store, held, seen } = await opened();
  held.hold(space, fresh);
  store.merge([storing(fresh, 'Ada likes coffee', { 'engram.supersedes': old })]);
  await store.flush();
  expect(seen()).toEqual({ listed: [old], recalled: [old], stored: 2 });
  expect([held.lookup(space, fresh).kind, store.lookup(space, fresh).kind]).toEqual(['absent', 'memory']);
  held.release(space, fresh);
  expect(seen()).toEqual({ listed: [fresh, old], recalled: [fresh], stored: 2 });
});

test('a memory that is forgotten while it is held is found until it is released', async () => {
  const { store, held, seen } = await opened();
  held.hold(space, old);
  store.merge([{ kind: 'forget', space, id: old, atMs: 2 }]);
  await store.flush();
  expect(seen()).toEqual({ listed: [old], recalled: [old], stored: 0 });
  held.release(space, old);
  expect(seen()).toEqual({ listed: [], recalled: [], stored: 0 });
  expect(held.hold(space, old)).toBe(false);
});

test('patterns that are first computed during a hold lose what was forgotten, and get what was stored', async () => {
  const { store, held } = await opened();
  const dated = (id: string, content: string, day: number): Operation => ({
    kind: 'store',
    memory: completeDraft({ space, content, tags: [], whenMs: day * 86_400_000 }, id as MemoryId, 1),
  });
  store.merge(Array.from({ length: 100 }, (_, at) => dated(`m${at}`, at < 4 ? 'ferry harbour' : `filler${at}`, at)));
  const gone = 'm0' as MemoryId;
  for (const id of [gone, fresh]) held.hold(space, id);
  store.merge([{ kind: 'forget', space, id: gone, atMs: 2 }, dated(fresh, 'ferry harbour', 200)]);
  await store.patterns(space);
  for (const id of [gone, fresh]) held.release(space, id);
  const patterns = JSON.stringify(await store.patterns(space));
  expect([patterns.includes('"m0"'), patterns.includes('"fresh"')]).toEqual([false, true]);
});

test('a space that takes the name of a deleted one has none of its patterns', async () => {
  const { store } = await opened();
  const dated = (content: string, day: number): Operation => ({
    kind: 'store',
    memory: completeDraft({ space, content, tags: [], whenMs: day * 86_400_000 }, `m${day}` as MemoryId, 1),
  });
  store.merge(Array.from({ length: 100 }, (_, day) => dated(day < 4 ? 'ferry harbour' : `filler${day}`, day)));
  expect(JSON.stringify(await store.patterns(space))).toContain('ferry');
  store.merge([{ ...dated('tea', 200), generation: 1 }]);
  expect(await store.patterns(space)).toEqual([]);
});
