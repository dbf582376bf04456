import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkComplete } from './complete-store.js';
import { openMemoryStore } from './memory-store.js';

test('a store of this package is complete, and one without a purge is not', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-complete-'));
  const store = await openMemoryStore({ directory });
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })));
  expect(() => checkComplete(store)).not.toThrow();
  const without = new Proxy(store, { get: (own, name) => (name === 'purge' ? undefined : Reflect.get(own, name)) });
  expect(() => checkComplete(without)).toThrow('lacks purge;');
});
