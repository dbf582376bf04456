import assert from 'node:assert/strict';
import type { Handle } from './world.js';

/** Under faults any call may fail, so a product that refuses them all would pass. After healing, each kind must succeed at its first try. */
export async function makeEveryCall(handle: Handle, key: string): Promise<void> {
  const store = handle.store<number>('healed');
  const results = await Promise.all([
    store.set(key, 1, { ifAbsent: true }),
    store.increment(key),
    store.update(key, (value) => value! + 1),
    store.get(key),
    store.get(key, { consistency: 'lease' }),
  ]);
  assert.deepEqual(results, [true, 2, 3, 3, 3], `calls on one key have returned ${results}`);
  let stop!: () => void;
  assert.equal(await new Promise((resolve) => (stop = store.watch(key, resolve))).finally(stop), 3);
  const found: unknown[] = [];
  for await (const entry of store.scan(key)) found.push(entry);
  assert.deepEqual(found, [[key, 3]]);
  assert.ok(await store.delete(key, { ifVersion: (await store.getEntry(key))!.version }), 'a delete has failed');
  for (const method of ['tryLock', 'lock', 'lead'] as const) {
    let hasRun = false;
    await handle[method](key, () => (hasRun = true));
    assert.ok(hasRun, `${method} has not run its work`);
  }
}
