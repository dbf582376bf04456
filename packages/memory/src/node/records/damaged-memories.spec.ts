import { setImmediate } from 'node:timers/promises';
import type { MemoryId, SpaceId } from '@engram/kernel';
import { systemClock } from '@engram/kernel/node';
import { expect, test } from 'vitest';
import { someOf } from '../../../../../tools/testing/test-tier.js';
import { sumOf } from '../../../test/fingerprints.js';
import { simulatedDatabase, SimulatedTables } from '../../testing/simulated-database.js';
import type { VerifiedUntil } from './damaged-memories.js';
import { recountedPerTurn } from '../digests/digest-recounts.js';
import { openMemoryStore } from '../memory-store.js';
import type { Operation, StoreOperation } from './operation.js';
import type { MemoryStore } from '../store-contract.js';

const space = 'notes' as SpaceId;
const id = 'm150' as MemoryId;
const storing = (id: string, content = `memory ${id}`, where = space): Operation => ({
  kind: 'store',
  memory: { space: where, id: id as MemoryId, content, tags: [], confidence: 1, whenMs: 0, storedAtMs: 0 },
});

async function filled(count = 200, from = 0): Promise<{ store: MemoryStore; tables: SimulatedTables }> {
  const tables = new SimulatedTables();
  const store = await openMemoryStore({
    directory: 'none',
    database: simulatedDatabase(tables, { clock: systemClock }),
  });
  for (const each of ['earlier', space] as SpaceId[])
    store.merge(Array.from({ length: count }, (_, index) => storing(`m${from + index}`, undefined, each)));
  await store.flush();
  return { store, tables };
}

function verified({ integrity }: MemoryStore): number {
  let [steps, until]: [number, VerifiedUntil | undefined] = [1, undefined];
  while ((until = integrity!.verify(until)) !== undefined) steps++;
  return steps;
}

const damages: Record<string, (bytes: Buffer) => Buffer | undefined> = {
  text: (bytes) => bytes.fill(1, 12, 13),
  checksum: (bytes) => bytes.fill(1, 0, 2),
  whole: (bytes) => bytes.fill(0),
  key: () => undefined,
};
const ends: Record<string, Operation> = {
  'stored again': storing(id),
  replaced: storing(id, 'memory m051'),
  forgotten: { kind: 'forget', space, id, atMs: 1 },
};

test.each(someOf(Object.keys(damages).flatMap((part) => Object.keys(ends).map((end) => [part, end]))))(
  'a memory whose record is damaged (%s) is marked, and once it is %s the store equals an intact one',
  async (part, end) => {
    const [{ store, tables }, { store: intact }] = [await filled(40, 130), await filled(40, 130)];
    const records = tables.records.get(space)!;
    const bytes = damages[part]!(Buffer.from((records.get(id) as { bytes: Uint8Array }).bytes));
    if (bytes === undefined) records.delete(id);
    else records.set(id, { kind: 'memory', bytes });

    expect(store.recall([space], { text: 'memory' }, { limit: 500 }).hits).toHaveLength(39);
    expect([...store.integrity!.damaged()]).toEqual([{ space, id }]);
    expect(store.list(space, { limit: 500, skipsDamaged: true }).memories).toHaveLength(39);
    expect(store.digests.of(0)).not.toBe(intact.digests.of(0));

    const seen = (one: MemoryStore) => {
      one.merge([ends[end]!]);
      const hits = one.recall([space], { text: 'm150 m051' }).hits;
      const fingerprints = one.fingerprints([space], '', 500);
      return [verified(one), one.digests.of(0), one.space(space)!.memories, hits, fingerprints, one.damaged()];
    };
    expect(seen(store)).toEqual(seen(intact));
    await Promise.all([store.close(), intact.close()]);
  },
);

test.each([false, true])(
  'the digest of a large space is corrected a few records in each turn, while it changes (further damage: %s) @slow',
  async (isDamagedAgain) => {
    const tables = new SimulatedTables();
    const database = simulatedDatabase(tables, { clock: systemClock });
    const store = await openMemoryStore({ directory: 'none', database });
    const forget = (id: string): Operation => ({ kind: 'forget', space, id: id as MemoryId, atMs: 1 });
    const damage = (id: string) =>
      tables.records.get(space)!.set(id as MemoryId, { kind: 'memory', bytes: Buffer.alloc(30) });
    store.merge(Array.from({ length: 3_000 }, (_, index) => storing(`m${index}`)));
    await store.flush();
    const memoriesOf = database.memoriesOf.bind(database);
    const readByTurn = [0];
    database.memoriesOf = function* (...range) {
      for (const record of memoriesOf(...range)) {
        readByTurn[0]!++;
        yield record;
      }
    };
    damage(id);
    store.merge([forget(id)]);
    for (let turn = 0; turn < 16; turn++) {
      if (isDamagedAgain && turn === 2) damage('m1000');
      if (isDamagedAgain && turn === 2) store.lookup(space, 'm1000' as MemoryId);
      if (isDamagedAgain && turn === 4) store.merge([forget('m1000')]);
      const policy: Operation = { kind: 'set-space-policy', space, policy: { ttlMs: 1_000 + turn } };
      store.merge([storing(`a${turn}`), storing(`z${turn}`), forget(`m10${turn}5`), forget(`m9${turn}`), policy]);
      readByTurn.unshift(0);
      await setImmediate();
    }
    expect(Math.max(...readByTurn)).toBeLessThanOrEqual(recountedPerTurn + 1);
    expect(store.digests.of(0)).toBe(sumOf(store.fingerprints([space], '', Infinity)));
    await store.close();
  },
);

test('a round finds damage that no read has met, in small steps', async () => {
  const { store, tables } = await filled();
  tables.records.get(space)!.set(id, { kind: 'memory', bytes: Buffer.alloc(30) });
  expect(verified(store)).toBe(4);
  expect([...store.integrity!.damaged()]).toEqual([{ space, id }]);
  await store.close();
});

test('an idempotency key lasts although the hybrid clock is a year ahead', async () => {
  const { store } = await filled(1);
  const idempotency = { key: 'key', fingerprint: 'f', expiresAtMs: 86_400_000 };
  const hlc = (365n * 86_400_000n) << 16n;
  store.apply([
    { lsn: 1, hlc, partition: 0, epoch: 1, seq: 1, operation: { ...storing('new'), idempotency } as Operation },
  ]);
  expect(store.findIdempotencyRecord('key', 1)?.results).toHaveLength(1);
  await store.close();
});

test('a damaged record of a conflict is in no snapshot, stops no operation, and goes with its id', async () => {
  const { store, tables } = await filled(1);
  store.merge([storing(id)]);
  const [{ memory }, { memory: other }] = [storing(id), storing(id, 'other')] as [StoreOperation, StoreOperation];
  const conflict = { kind: 'conflict', memory, others: [other] } as const;
  store.merge([conflict]);
  await store.flush();
  tables.conflicts.get(space)!.set(id, Buffer.alloc(30));

  expect(store.readSnapshot([space], '', Infinity).operations.map(({ kind }) => kind)).not.toContain('conflict');
  const damaged = [...store.integrity!.damaged()];
  expect([damaged, store.read(damaged)]).toEqual([[{ space, id: `${id}!conflict` }], []]);
  // A replica that is behind may still keep the other memory.
  const behind = { ...conflict, memory: other, others: [memory] };
  expect([store.integrity!.wants(conflict), store.integrity!.wants(behind)]).toEqual([true, false]);
  store.merge([storing(id, 'a third'), ends['forgotten']!]);
  await store.close();
  expect([store.damaged(), tables.conflicts.get(space)?.has(id) ?? false]).toEqual([0, false]);
});

test('a memory whose record is missing is left out of a recall, and counts as damaged until it is stored again', async () => {
  const { store, tables } = await filled(3);
  const digest = store.digests.of(0);
  for (const records of tables.records.values()) records.delete('m1' as MemoryId);
  const { hits } = store.recall([space, 'earlier' as SpaceId], { text: 'memory' });
  expect([hits.map((hit) => hit.id).sort(), store.damaged(space), store.damaged()]).toEqual([
    ['m0', 'm0', 'm2', 'm2'],
    1,
    2,
  ]);
  store.merge([storing('m1'), storing('m1', undefined, 'earlier' as SpaceId)]);
  await expect.poll(() => [store.damaged(), store.digests.of(0)], { interval: 1 }).toEqual([0, digest]);
  await store.close();
});
