import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { MemoryId, SpaceId } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { watchSyncs } from '../../../../../tools/testing/test-syncs.js';
import { openMemoryStore } from '../memory-store.js';

const space = 'notes' as SpaceId;
const [kept, gone] = ['kept', 'gone'] as [MemoryId, MemoryId];

/** A closed store with a memory and a tombstone. */
async function filled() {
  const directory = mkdtempSync(join(tmpdir(), 'engram-keys-'));
  const open = () => openMemoryStore({ directory, onDamagedMemory: () => {}, onKeysRepaired: () => {} });
  let store = await open();
  onTestFinished(async () => {
    await store.close();
    rmSync(directory, { recursive: true });
  });
  store.merge([
    { kind: 'store', memory: { space, id: kept, content: 'tea', tags: [], confidence: 1, whenMs: 0, storedAtMs: 0 } },
    { kind: 'forget', space, id: gone, atMs: 1 },
  ]);
  await store.close();
  return { file: join(directory, 'data.mdb'), open: async () => (store = await open()) };
}

test('a start restores damaged keys: the memory has its id, and the forgotten id stays forgotten', async () => {
  const { file, open } = await filled();
  const bytes = readFileSync(file);
  for (const key of ['notes\0kept', 'notes\0gone'])
    for (let at = bytes.indexOf(key); at >= 0; at = bytes.indexOf(key, at + 1))
      if (bytes.readUInt16LE(at - 2) === key.length) bytes.write('x', at + key.length - 1);
  expect(bytes.includes('notes\0gonx')).toBe(true);
  writeFileSync(file, bytes);
  const store = await open();
  expect([kept, gone, 'kepx', 'gonx'].map((id) => store.lookup(space, id as MemoryId).kind)).toEqual([
    'memory',
    'forgotten',
    'absent',
    'absent',
  ]);
});

test('a purge ends only after the name of the rewritten file is synced', async () => {
  const { file, open } = await filled();
  const [store, before] = [await open(), statSync(file).ino];
  const syncs = await watchSyncs(() => statSync(file).ino !== before);
  await store.purge!.run();
  expect(syncs).toContainEqual(['directory', true]);
});

test('a new store syncs its directory once its file has a name', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-name-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const syncs = await watchSyncs(() => existsSync(join(directory, 'data.mdb')));
  const store = await openMemoryStore({ directory });
  const atOpening = [...syncs];
  await store.close();
  expect(atOpening).toContainEqual(['directory', true]);
});
