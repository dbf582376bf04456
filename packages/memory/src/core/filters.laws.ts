import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { cases } from '../../../../tools/testing/test-tier.js';
import { memoryWith } from '../../test/memory-fixtures.js';
import { filterOf, passes } from './filters.js';
import { MemoryTable } from './table/memory-table.js';

const memoryAt = (at: number) =>
  memoryWith(`m${at}`, 'tea', {
    whenMs: at,
    tags: [`half${at % 2}`, `few${at % 17}`],
    metadata: { user: `u${at % 20}`, ...(at % 7 > 0 && { score: at % 3, rank: at, floors: [at % 31, at % 37] }) },
  });

/** Common terms have columns, and the later memories reuse the ordinals and terms of removed ones. */
function usedTable(count: number) {
  const table = new MemoryTable(undefined, 8);
  const all = Array.from({ length: count }, (_, at) => memoryAt(at));
  for (const memory of all.slice(0, count / 2)) table.add(memory);
  for (const memory of all.slice(0, count / 8)) table.remove(memory.id, memory);
  table.removeAll(all.slice(count / 8, count / 4).map(({ id }) => id));
  for (const memory of all.slice(count / 2)) table.add(memory);
  table.readTexts();
  return { table, memories: all.slice(count / 4) };
}

const someOf = (fields: Record<string, fc.Arbitrary<unknown>>, maxLength: number, minLength = 0) =>
  fc
    .subarray(Object.entries(fields), { minLength, maxLength })
    .chain((chosen) => fc.record(Object.fromEntries(chosen)));
const user = fc.nat(20).map((at) => `u${at}`);
const listOf = (value: fc.Arbitrary<unknown>) => fc.array(value, { minLength: 1, maxLength: 4 });
const equality = (value: fc.Arbitrary<unknown>) => ({ eq: value, ne: value, in: listOf(value), nin: listOf(value) });
const upTo = (most: number) => someOf({ ...equality(fc.nat(most)), gte: fc.nat(most), lt: fc.nat(most) }, 2, 1);
const cue = fc
  .tuple(
    someOf({ tags: fc.subarray(['half1', 'few3']), metadata: someOf({ user, score: fc.nat(3) }, 2) }, 2),
    someOf({ user: someOf(equality(user), 1, 1), score: upTo(3), rank: upTo(800), floors: upTo(37) }, 3),
    fc.option(fc.tuple(fc.nat(800), fc.constantFrom(8, 400)), { freq: 2 }),
  )
  .map(([exact, match, time]) => ({ ...exact, match, ...(time && { afterMs: time[0], beforeMs: time[0] + time[1] }) }));

test('any combination of conditions admits what a scan finds, whichever of them supplies the members @slow', async () => {
  const { table, memories } = usedTable(800);
  const tables = [table, table.shared()];
  await fc.assert(
    fc.property(cue, (given) => {
      const expected = memories
        .filter((memory) => (given.tags ?? []).every((tag) => memory.tags.includes(tag)) && passes(given, memory))
        .map(({ id }) => id);
      for (const each of tables) {
        const admits = filterOf(each, given);
        expect(memories.map(({ id }) => id).filter((id) => admits(each.ordinalOf(id)!))).toEqual(expected);
        expect(admits.members?.ordinals.length ?? expected.length).toBe(expected.length);
      }
    }),
    { numRuns: cases(1_000) },
  );
});

test.each([
  { metadata: { user: 'u3' }, match: { rank: { gte: 120 }, score: { ne: 1 } } },
  { match: { score: { gte: 1 }, user: { eq: 'u3' } } },
])('the filter %j reads only the postings of its user', (given) => {
  const { table, memories } = usedTable(240);
  const reads = [vi.spyOn(table.postings, 'eachRun'), vi.spyOn(table.postings, 'of')];

  const { members } = filterOf(table, given);

  expect(members!.ordinals).toHaveLength(memories.filter((memory) => passes(given, memory)).length);
  const terms = new Set(reads.flatMap(({ mock }) => mock.calls.map(([term]) => term)));
  expect([...terms].map((term) => table.postings.count(term))).toEqual([9]);
});

test('a range tells apart more keys than its hashes do', () => {
  const table = new MemoryTable();
  const keys = Array.from({ length: 600 }, (_, at) => `key${at}`);
  for (const key of keys) table.add(memoryWith(key, 'tea', { metadata: { [key]: 1 } }));
  table.readTexts();

  const found = keys.map((key) => filterOf(table, { match: { [key]: { gte: 1 } } }).members!.ordinals.length);

  expect(found).toEqual(keys.map(() => 1));
});

test('a narrow range of time supplies the members, with its start and without its end', () => {
  const { table, memories } = usedTable(200);

  const admits = filterOf(table, { afterMs: 120, beforeMs: 122 });

  expect(admits.members!.ordinals).toHaveLength(2);
  expect(memories.map(({ id }) => id).filter((id) => admits(table.ordinalOf(id)!))).toEqual(['m120', 'm121']);
});

test('each kind of condition admits what a scan finds, alone and among the members that another supplies', () => {
  const { table, memories } = usedTable(200);
  const matches = [
    {},
    { user: { in: ['u3', 'u20'] } },
    { user: { nin: ['u3', 'u4'] } },
    { score: { ne: 1 } },
    { score: { gte: 1, lt: 2 } },
    { rank: { gte: 121, lt: 124 } },
    { floors: { in: [3, 36], lt: 30 } },
    { rank: { eq: 123 }, floors: { gte: 30 } },
  ];
  for (const other of [
    {},
    { tags: ['half1'] },
    { tags: ['half1', 'few3'] },
    { metadata: { user: 'u3' } },
    { afterMs: 122, beforeMs: 124 },
  ])
    for (const match of matches) {
      const given = { tags: [], ...other, match };
      const admits = filterOf(table, given);
      const expected = memories.filter(
        (memory) => given.tags.every((tag) => memory.tags.includes(tag)) && passes(given, memory),
      );
      expect(memories.filter(({ id }) => admits(table.ordinalOf(id)!))).toEqual(expected);
      expect(admits.members?.ordinals.length ?? expected.length).toBe(expected.length);
    }
});
