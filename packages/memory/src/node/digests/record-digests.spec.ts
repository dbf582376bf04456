import { parseMemoryId, parseSpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { simulatedStore } from '../../../test/simulated-store.js';
import { fakeLog } from '../../../test/fake-log.js';
import { fingerprintsOf } from '../../../test/fingerprints.js';
import { memoryFingerprint, RecordDigests, tombstoneFingerprint } from './record-digests.js';
import type { MemoryStore } from '../store-contract.js';

test('the fingerprint of a memory is the one that earlier releases compare with', () => {
  const record = Uint8Array.of(1, 2, 3, 250, 5);
  expect(memoryFingerprint(parseSpaceId('travel'), parseMemoryId('Trip:2024_a.b-9'), record)).toBe(
    3_034_872_467_999_986,
  );
});

test('two stores with the same records have the same digest, whatever way the records took', () =>
  withTwoStores(async (one, other) => {
    one.apply(fakeLog('a', 120, 12));
    await one.flush();
    const { operations } = one.readSnapshot(spacesOf(one), '', Infinity);
    other.merge([...operations].reverse());
    expect(other.digests.of(0)).toBe(one.digests.of(0));
    expect(fingerprintsOf(other, 10)).toEqual(fingerprintsOf(one, 1_000));
  }));

test('a difference is in the digest and in the fingerprints, and the records behind them remove it', () =>
  withTwoStores(async (one, other) => {
    const log = fakeLog('b', 300);
    one.apply(log);
    other.apply(log.map((entry) => (entry.lsn % 50 === 0 ? { ...entry, operation: undefined } : entry)));
    expect(other.digests.of(0)).not.toBe(one.digests.of(0));
    const known = new Map(fingerprintsOf(other, 1_000).map((record) => [`${record.space} ${record.id}`, record]));
    const different = fingerprintsOf(one, 1_000).filter(
      ({ space, id, fingerprint }) => known.get(`${space} ${id}`)?.fingerprint !== fingerprint,
    );
    expect(different.length).toBeGreaterThan(0);
    expect(different.length).toBeLessThan(10);
    other.merge(one.read(different));
    expect(other.digests.of(0)).toBe(one.digests.of(0));
  }));

test('the digest is noted at the same entries on every replica, and not kept after a change beside the log @slow', () =>
  withTwoStores(async (one, other) => {
    const log = fakeLog('c', 1_200).map((entry) => ({ ...entry, partition: 0 }));
    one.apply(log);
    for (let from = 0; from < log.length; from += 77) other.apply(log.slice(from, from + 77));
    expect(one.digests.marksOf(0).map(({ seq }) => seq)).toEqual([256, 512, 768, 1024]);
    expect(other.digests.marksOf(0)).toEqual(one.digests.marksOf(0));
    other.merge(one.read(fingerprintsOf(one, 1)));
    expect(other.digests.marksOf(0)).toEqual([]);
  }));

test('two replicas that forgot an id at different times are equal', () =>
  withTwoStores(async (one, other) => {
    const [space, id] = [parseSpaceId('travel'), parseMemoryId('ferry')];
    one.merge([{ kind: 'forget', space, id, atMs: 1 }]);
    other.merge([{ kind: 'forget', space, id, atMs: 2 }]);
    expect(other.digests.of(0)).toBe(one.digests.of(0));
    expect(one.digests.of(0)).toBe(tombstoneFingerprint(space, id));
    await one.removeSpace(space);
    expect(one.digests.of(0)).toBe(0);
  }));

test('the policy of a space is compared like a record, and one without settings like none', () =>
  withTwoStores((one, other) => {
    const space = parseSpaceId('travel');
    one.merge([{ kind: 'set-space-policy', space, policy: {} }]);
    expect(one.digests.of(0)).toBe(other.digests.of(0));
    one.merge([{ kind: 'set-space-policy', space, policy: { partitionPolicy: 'available' } }]);
    expect(one.digests.of(0)).not.toBe(other.digests.of(0));
    other.merge(one.read(fingerprintsOf(one, 10)));
    expect(other.space(space)?.policy).toEqual({ partitionPolicy: 'available' });
    expect(one.digests.of(0)).toBe(other.digests.of(0));
    return Promise.resolve();
  }));

const spacesOf = (store: MemoryStore) => store.spaces().map(({ space }) => space);

async function withTwoStores(run: (one: MemoryStore, other: MemoryStore) => Promise<void>): Promise<void> {
  await run(await simulatedStore(), await simulatedStore());
}

test('every 256th entry is marked, and the last eight marks are kept until a change beside the log', () => {
  const digests = new RecordDigests(() => 3);
  for (let seq = 1; seq <= 9 * 256 + 1; seq++) digests.applied(3, { epoch: 2, seq });
  expect(digests.marksOf(3)).toEqual([2, 3, 4, 5, 6, 7, 8, 9].map((n) => ({ epoch: 2, seq: 256 * n, digest: 0 })));
  digests.changedBeside(parseSpaceId('travel'));
  expect(digests.marksOf(3)).toEqual([]);
});
