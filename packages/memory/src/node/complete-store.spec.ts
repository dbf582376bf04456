import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { substitutesFor } from './substitute-members.js';
import { forgotten, idOf, memoryOf, space, stored } from '../../test/segment-fixtures.js';
import { simulatedStore } from '../../test/simulated-store.js';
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

test('the substitutes of optional members answer like the members themselves', async () => {
  const partitionOf = (name: string): number => Number(name === space);
  const store = await simulatedStore({ partitionOf });
  const conflict = (number: number, more: object) => ({
    kind: 'conflict',
    memory: memoryOf(number, 'won', more),
    others: [memoryOf(number, 'lost', more)],
  });
  store.merge([
    stored(1),
    forgotten(2),
    conflict(3, { tags: ['red'] }),
    conflict(4, {}),
    conflict(5, { space: 'other' }),
  ]);
  store.merge([
    { ...forgotten(6), id: store.versionTombstones.idOf(memoryOf(6)) },
    { kind: 'delete-space', space: 'gone', generation: 2, atMs: 1 },
  ]);
  const answersOf = async (members) => {
    const { held, indexes, integrity, patternBasis, spaceDirectory: directory, versionTombstones } = members;
    return {
      generations: [space, 'gone'].map((each) => members.generationOf(each)),
      byId: [1, 2, 7].map((n) => [
        held.lookup(space, idOf(n)),
        held.differs(space, idOf(n)),
        patternBasis.isForgotten(space, idOf(n)),
      ]),
      versions: [1, 6].map((n) => versionTombstones.has(memoryOf(n))),
      health: [indexes.has(space), indexes.missing, await indexes.rebuild(Infinity), [...integrity.damaged()]],
      hits: [...(await members.recallConcurrently([space], { text: 'ferry' }, { limit: 1 }, () => true)).hits],
      losers: [{}, { tag: 'red' }, { after: idOf(3) }, { beforeMs: 4 }].map((filter) => [
        ...versionTombstones.losers(space, filter),
      ]),
      names: [directory.names(), directory.names('default', 1), directory.spacesOf(1)].map((names) => [...names]),
      totals: [directory.totals, directory.totalsOf(1), directory.memoriesOf(space), directory.memoriesOf('gone')],
    };
  };
  const substitutes = substitutesFor(store, partitionOf);
  expect(await answersOf(substitutes)).toEqual(await answersOf(store));
  const { held, purge, patternBasis } = substitutes;
  expect([held.hold(), held.isUnused(), held.matching(), purge.isOwed, patternBasis.digest(space)]).toEqual([
    false,
    false,
    [],
    false,
    store.digests.of(1),
  ]);
  expect(() => substitutes.latestVersion(space, idOf(1))).toThrow('has the member latestVersion');
});
