import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { completeStore } from './complete-store.js';
import { openMemoryStore } from './memory-store.js';

test('a store of this package is complete, and one without a purge never claims to have purged', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-complete-'));
  const store = await openMemoryStore({ directory });
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })));
  expect(completeStore(store, () => 0)).toBe(store);
  const without = new Proxy(store, { get: (own, name) => (name === 'purge' ? undefined : Reflect.get(own, name)) });
  await expect(completeStore(without, () => 0).purge.run()).rejects.toThrow('has the member purge');
});
