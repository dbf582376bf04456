import { parseMemoryId, parseSpaceId, Random, type SpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { simulatedStore } from '../../../test/simulated-store.js';
import { inTempDirectory } from '../../../test/temp-directory.js';
import { openMemoryStore } from '../memory-store.js';
import type { Operation } from '../records/operation.js';
import type { RamKeeper } from './recall-indexes.js';
import type { MemoryStore } from '../store-contract.js';

const [large, small] = [parseSpaceId('large'), parseSpaceId('small')];

function stored(space: SpaceId, n: number): Operation {
  const content = `note ${n} about topic${n % 7} ${'and more words '.repeat(20)}`;
  const embedding = Float32Array.of(1, n % 5, n % 3, n % 11);
  const id = parseMemoryId(`m${n}`);
  return {
    kind: 'store',
    memory: { space, id, content, tags: [], confidence: 0.7, whenMs: n, storedAtMs: n, embedding },
  };
}

const forgotten = (space: SpaceId, n: number): Operation => ({
  kind: 'forget',
  space,
  id: parseMemoryId(`m${n}`),
  atMs: 1,
});
const many = (space: SpaceId, count: number): Operation[] => Array.from({ length: count }, (_, n) => stored(space, n));
const recalled = (store: MemoryStore): unknown =>
  store.recall([large], { text: 'topic3', embedding: Float32Array.of(1, 2, 1, 4) }, { limit: 500 }).hits;

test('an index that is rebuilt under writes gives the results of one that was never dropped @slow', async () => {
  await inTempDirectory(async (directory) => {
    const store = await openMemoryStore({ directory: `${directory}/a` });
    const model = await openMemoryStore({ directory: `${directory}/b` });
    const random = Random.fromSeed('rebuild');
    const write = (operations: Operation[]): void => [store, model].forEach((one) => one.merge(operations));
    const change = (): void =>
      write(
        Array.from({ length: 40 }, (_, i) => (i % 3 ? stored : forgotten)(large, Math.floor(random.float() * 3_000))),
      );
    write(many(large, 2_000));
    await store.flush();

    store.indexes!.drop(Infinity);
    change();
    expect(store.spaces()).toEqual(model.spaces());
    const rebuilt = store.indexes!.rebuild(Infinity);
    let changes = 0;
    for (; store.indexes!.missing > 0; changes++) {
      change();
      await new Promise((resolve) => setImmediate(resolve));
    }

    expect([await rebuilt, changes > 3]).toEqual([1, true]);
    expect(recalled(store)).toEqual(recalled(model));
    expect(store.spaces()).toEqual(model.spaces());
    expect(store.digests.of(0)).toEqual(model.digests.of(0));
    await Promise.all([store.close(), model.close()]);
  });
});

test('the largest index goes first, its space is named by recalls, and it returns only if it fits', async () => {
  await inTempDirectory(async (directory) => {
    const store = await openMemoryStore({ directory });
    store.merge([...many(small, 10), ...many(large, 100)]);
    const freed = store.indexes!.drop(1);

    expect(() => recalled(store)).toThrow(/large cannot be recalled.*RAM/);
    expect(store.recall([large, small], { text: 'note' })).toMatchObject({ hits: { length: 10 }, missed: [large] });
    expect(store.list(large, { limit: 1_000 }).memories).toHaveLength(100);
    expect(await store.indexes!.rebuild(0.6 * freed)).toBe(0);
    store.merge(Array.from({ length: 50 }, (_, n) => forgotten(large, n)));
    expect(await store.indexes!.rebuild(0.6 * freed)).toBe(1);
    expect(recalled(store)).not.toEqual([]);
    await store.close();
  });
});

test('a store opens without the indexes that its keeper drops, and then refuses only what is new @slow', async () => {
  await inTempDirectory(async (directory) => {
    const first = await openMemoryStore({ directory });
    first.merge(many(large, 2_000));
    await first.close();
    const refusal = new Error('full');
    const ram = {
      limitBytes: 2 ** 30,
      isFull: true,
      refusal: () => refusal,
      grown: (indexes) => indexes.drop(1),
    } as RamKeeper;

    const store = await openMemoryStore({ directory, ram });

    expect([store.indexes!.missing, store.space(large)?.memories]).toEqual([1, 2_000]);
    expect(() => store.checkCapacity(stored(large, 2_000))).toThrow(refusal);
    expect(() => store.checkCapacity({ kind: 'set-space-policy', space: small, policy: {} })).toThrow(refusal);
    store.checkCapacity(stored(large, 1_999));
    store.checkCapacity(forgotten(large, 1));
    store.checkCapacity({ kind: 'set-space-policy', space: large, policy: { ttlMs: 1_000 } });
    await store.removeSpace(large);
    expect(store.indexes!.missing).toBe(0);
    await store.close();
  });
});

test('an index that is half rebuilt takes changes before and behind the place that it has reached', async () => {
  const [store, model] = [await simulatedStore(), await simulatedStore()];
  const padded = many(large, 9).map((each) => ({
    ...each,
    memory: { ...each.memory, metadata: { more: { text: 'x'.repeat(14_000) } } },
  }));
  for (const each of [store, model]) each.merge(padded);
  store.indexes.drop(Infinity);
  const rebuilt = store.indexes.rebuild(Infinity);
  expect(store.indexes.missing).toBe(1);
  for (const each of [store, model])
    each.merge([...[0, 4, 5].map((n) => forgotten(large, n)), stored(large, 10), stored(large, 80)]);
  expect([await rebuilt, recalled(store), store.spaces()]).toEqual([1, recalled(model), model.spaces()]);
});

test('a store without RAM refuses only new memories and new spaces', async () => {
  const ram = { isFull: false, grown: () => undefined, refusal: () => new Error('full') };
  const store = await simulatedStore({ ram });
  const policyOf = (space: SpaceId): Operation => ({ kind: 'set-space-policy', space, policy: {} });
  store.merge([stored(large, 1)]);
  store.checkCapacity(stored(large, 2));
  ram.isFull = true;
  for (const operation of [stored(large, 2), policyOf(small)])
    expect(() => store.checkCapacity(operation)).toThrow('full');
  for (const operation of [stored(large, 1), forgotten(large, 1), policyOf(large)]) store.checkCapacity(operation);
});

test('a space whose index was dropped refuses new memories until it is rebuilt, and other spaces take them', async () => {
  const store = await simulatedStore({ ram: { isFull: false, grown: () => undefined } });
  store.merge([...many(large, 50), stored(small, 0)]);
  store.indexes.drop(1);

  expect(() => store.checkCapacity(stored(large, 50))).toThrow(
    expect.objectContaining({ code: 'capacity_exhausted', details: { space: large, resource: 'ram' } }),
  );
  for (const taken of [stored(small, 1), stored(parseSpaceId('new'), 1), forgotten(large, 1)])
    store.checkCapacity(taken);
  await store.indexes.rebuild(Infinity);
  store.checkCapacity(stored(large, 50));
});
